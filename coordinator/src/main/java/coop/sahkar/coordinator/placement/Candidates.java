package coop.sahkar.coordinator.placement;

import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The workers that can load a model, and the part of them that a search in a large pool tries. */
final class Candidates {
    /** A shortlist has up to this many each of the fastest, the largest and the idle workers. */
    private static final int MAX_PER_KIND = 96;

    private final List<WorkerAllocation> all;
    private final List<WorkerAllocation> fastestFirst;
    private final List<WorkerAllocation> largestFirst;
    private final List<WorkerAllocation> withStoredShards;

    /** Creates the lists for workers that are sorted by id. */
    Candidates(List<WorkerAllocation> all) {
        this.all = all;
        this.fastestFirst =
                all.stream()
                        .sorted(Comparator.comparingLong(worker -> -worker.bytesPerSecond()))
                        .toList();
        this.largestFirst =
                all.stream()
                        .sorted(Comparator.comparingLong(worker -> -worker.memoryBytes()))
                        .toList();
        this.withStoredShards = all.stream().filter(WorkerAllocation::hasStoredShards).toList();
    }

    List<WorkerAllocation> all() {
        return all;
    }

    long maxBytesPerSecond() {
        return all.isEmpty() ? 1 : fastestFirst.getFirst().bytesPerSecond();
    }

    /** Returns those that have layers of the model, and the best others, sorted by id. */
    List<WorkerAllocation> shortlist(ModelAllocation model) {
        if (all.size() <= 2 * MAX_PER_KIND) {
            return all;
        }
        Predicate<WorkerAllocation> available =
                worker -> worker.shards().stream().allMatch(PlannedShard::isSpare);
        return Stream.of(
                        model.shards().stream().map(PlannedShard::worker),
                        withStoredShards.stream()
                                .filter(worker -> !worker.spansOfAllVersions(model).isEmpty()),
                        fastestFirst.stream().filter(available).limit(MAX_PER_KIND),
                        largestFirst.stream().filter(available).limit(MAX_PER_KIND),
                        fastestFirst.stream().filter(WorkerAllocation::isIdle).limit(MAX_PER_KIND))
                .flatMap(Function.identity())
                .distinct()
                .sorted(Comparator.comparingInt(WorkerAllocation::index))
                .toList();
    }
}
