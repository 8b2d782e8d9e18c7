package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Consumer;

/**
 * Enumerates every placement of a small pool. In an enumerated placement a worker holds at most one
 * shard per model. A placement passed in may give a worker several.
 */
final class ExhaustivePlacements {
    /** A chain encodes a shard as {@code workerIndex * SHARDS + shardIndex}. */
    private static final int SHARDS = 16;

    private final PlanInput input;
    private final List<List<List<AssignedShard>>> options = new ArrayList<>();

    ExhaustivePlacements(PlanInput input) {
        this.input = input;
        input.workers().forEach(worker -> options.add(options(worker)));
    }

    private List<List<AssignedShard>> options(PlanWorker worker) {
        List<List<AssignedShard>> all = new ArrayList<>();
        all.add(List.of());
        for (PlanModel model : input.models()) {
            for (List<AssignedShard> some : List.copyOf(all)) {
                for (int first = 0; first < model.cuts().units(); first++) {
                    for (int end = first + 1; end <= model.cuts().units(); end++) {
                        List<AssignedShard> more = new ArrayList<>(some);
                        Span span = model.cuts().span(first, end);
                        more.add(new AssignedShard(model.id(), span, input.kvPositions()));
                        if (bytes(more) <= worker.memoryBytes()) {
                            all.add(List.copyOf(more));
                        }
                    }
                }
            }
        }
        return all;
    }

    private long bytes(List<AssignedShard> shards) {
        return shards.stream()
                .mapToLong(s -> PlanFixtures.costs(model(s)).memoryBytes(s.span(), s.kvCells()))
                .sum();
    }

    private PlanModel model(AssignedShard shard) {
        return input.models().stream()
                .filter(m -> m.id().equals(shard.modelId()))
                .findFirst()
                .orElseThrow();
    }

    /** Visits every placement: the shards of each worker, in input order. */
    void forEach(Consumer<List<List<AssignedShard>>> visitor) {
        choose(new ArrayList<>(), visitor);
    }

    private void choose(
            List<List<AssignedShard>> partial, Consumer<List<List<AssignedShard>>> visitor) {
        if (partial.size() == options.size()) {
            visitor.accept(partial);
            return;
        }
        for (List<AssignedShard> option : options.get(partial.size())) {
            partial.add(option);
            choose(partial, visitor);
            partial.removeLast();
        }
    }

    /** Returns the shards of each worker, in input order. */
    List<List<AssignedShard>> of(SortedMap<String, List<AssignedShard>> assignments) {
        return input.workers().stream()
                .map(w -> assignments.getOrDefault(w.id(), List.of()))
                .toList();
    }

    /** One chat's tokens per second on the first model's best chain; 0 if a model has no chain. */
    double chatSpeed(List<List<AssignedShard>> placement) {
        List<int[]> chains = new ArrayList<>();
        for (int m = input.models().size() - 1; m >= 0; m--) {
            chains.clear();
            chains(placement, m, 0, new int[0], chains);
            if (chains.isEmpty()) {
                return 0;
            }
        }
        return 1
                / chains.stream()
                        .mapToDouble(chain ->
                                Arrays.stream(chain)
                                        .mapToDouble(shard -> seconds(placement, shard))
                                        .sum())
                        .min()
                        .orElseThrow();
    }

    private void chains(
            List<List<AssignedShard>> placement, int m, int block, int[] partial, List<int[]> all) {
        PlanModel model = input.models().get(m);
        if (block == model.footprint().blockCount()) {
            all.add(partial);
            return;
        }
        for (int w = 0; w < placement.size(); w++) {

            for (int i = 0; i < placement.get(w).size(); i++) {
                AssignedShard shard = placement.get(w).get(i);
                if (shard.modelId().equals(model.id()) && shard.span().first() == block) {
                    int[] longer = Arrays.copyOf(partial, partial.length + 1);
                    longer[partial.length] = w * SHARDS + i;
                    chains(placement, m, shard.span().end(), longer, all);
                }
            }
        }
    }

    private double seconds(List<List<AssignedShard>> placement, int shard) {
        AssignedShard used = placement.get(shard / SHARDS).get(shard % SHARDS);
        WorkerAllocation load =
                new WorkerAllocation(input.workers().get(shard / SHARDS), 0, List.of(), 0);
        return PlanFixtures.costs(model(used)).time(used.span(), used.kvCells(), load).decode()
                / 1e9;
    }

    /** Counts the models that keep a chain after the loss of any one worker. */
    int redundant(List<List<AssignedShard>> placement) {
        int count = 0;
        for (int m = 0; m < input.models().size(); m++) {
            count += redundant(placement, m) ? 1 : 0;
        }
        return count;
    }

    private boolean redundant(List<List<AssignedShard>> placement, int m) {
        for (int gone = 0; gone < placement.size(); gone++) {
            List<List<AssignedShard>> left = new ArrayList<>(placement);
            left.set(gone, List.of());
            List<int[]> chains = new ArrayList<>();
            chains(left, m, 0, new int[0], chains);
            if (chains.isEmpty()) {
                return false;
            }
        }
        return true;
    }

    /**
     * Returns the weight bytes that workers must fetch to get from the current placement to this
     * one.
     */
    long bytesToFetch(List<List<AssignedShard>> placement) {
        long bytes = 0;
        for (int w = 0; w < placement.size(); w++) {
            List<AssignedShard> current = input.current().of(input.workers().get(w).id());
            for (AssignedShard shard : placement.get(w)) {
                if (!current.contains(shard)) {
                    bytes += PlanFixtures.costs(model(shard)).weightBytes(shard.span());
                }
            }
        }
        return bytes;
    }
}
