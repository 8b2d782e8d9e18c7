package coop.sahkar.coordinator.routing;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Explains why some layers of a model are not served, by naming the workers it waits for. Pure. */
final class NotReadyReasons {
    private static final int MAX_REASONS = 3;

    private record Failure(Span span, String message) {}

    private NotReadyReasons() {}

    /**
     * Returns the explanation for one model.
     *
     * @param holders at least the connected workers that serve or are preparing a shard of it
     * @param missing the layers that are not served; empty if the spans merely do not line up
     */
    static MarkedText explain(
            PoolState state,
            ModelRecord model,
            Collection<WorkerPresence> holders,
            List<Span> missing) {
        Set<String> connected =
                holders.stream()
                        .filter(WorkerPresence::isReporting)
                        .map(WorkerPresence::workerId)
                        .collect(Collectors.toSet());
        List<MarkedText> reasons = new ArrayList<>();
        for (Map.Entry<String, List<AssignedShard>> assigned :
                state.placement().assignments().entrySet()) {
            List<Span> awaited =
                    assigned.getValue().stream()
                            .filter(shard -> shard.modelId().equals(model.id()))
                            .map(AssignedShard::span)
                            .filter(span -> missing.stream().anyMatch(gap -> gap.overlaps(span)))
                            .toList();
            if (!awaited.isEmpty() && !connected.contains(assigned.getKey())) {
                reasons.add(
                        MarkedText.format(
                                "Worker %s, which is assigned %s, is offline.",
                                MarkedText.worker(assigned.getKey()), Coverage.describe(awaited)));
            }
        }
        reasons.addAll(describeShards(model, holders));
        if (reasons.isEmpty()) {
            return MarkedText.of(unassigned(state, model));
        }
        return MarkedText.join(" ", reasons.subList(0, Math.min(MAX_REASONS, reasons.size())));
    }

    /** Describes the shards that are not serving. Failures come first, and each only once. */
    private static List<MarkedText> describeShards(
            ModelRecord model, Collection<WorkerPresence> holders) {
        Map<Failure, List<String>> failed = new LinkedHashMap<>();
        List<MarkedText> pending = new ArrayList<>();
        for (WorkerPresence worker : holders) {
            Stream.concat(worker.shards().stream(), worker.prefetches().stream())
                    .filter(shard -> shard.modelId().equals(model.id()) && !shard.serving())
                    .forEach(shard -> {
                        if (shard.phase() == ShardStatus.Phase.FAILED) {
                            failed.computeIfAbsent(
                                            new Failure(shard.span(), shard.failure()),
                                            _ -> new ArrayList<>())
                                    .add(worker.workerId());
                        } else {
                            pending.add(describeShard(worker.workerId(), shard));
                        }
                    });
        }
        return Stream.concat(
                        failed.entrySet().stream()
                                .map(entry -> describeFailure(entry.getKey(), entry.getValue())),
                        pending.stream())
                .toList();
    }

    private static MarkedText describeFailure(Failure failure, List<String> workerIds) {
        String first = workerIds.getFirst();
        int others = workerIds.size() - 1;
        return MarkedText.format(
                "Worker %s%s failed with %s%s",
                MarkedText.worker(first),
                others == 0 ? "" : " and " + others + " more",
                Coverage.describe(List.of(failure.span())),
                MarkedText.from(first, ": " + failure.message(), "."));
    }

    private static String unassigned(PoolState state, ModelRecord model) {
        List<String> placed =
                state.placement().assignments().values().stream()
                        .flatMap(List::stream)
                        .map(AssignedShard::modelId)
                        .distinct()
                        .sorted()
                        .toList();
        return placed.isEmpty() || placed.contains(model.id())
                ? "Workers are about to be told to fetch them; try again in a moment."
                : "It has no workers yet, and may have to wait for the memory of %s."
                        .formatted(
                                placed.stream()
                                        .limit(MAX_REASONS)
                                        .map(ModelNames::of)
                                        .collect(Collectors.joining(", ")));
    }

    /**
     * Names the workers that are quarantined for this model's layers; each sentence ends with a
     * space.
     */
    static MarkedText quarantines(PoolState state, ModelRecord model) {
        return MarkedText.join(
                "",
                state.members().excluded().values().stream()
                        .filter(exclusion ->
                                exclusion.isQuarantine()
                                        && state.workers().containsKey(exclusion.workerId())
                                        && exclusion
                                                .reason()
                                                .endsWith(" of " + model.manifest().name()))
                        .limit(MAX_REASONS)
                        .map(exclusion ->
                                MarkedText.format(
                                        "Worker %s is quarantined%s. ",
                                        MarkedText.worker(exclusion.workerId()),
                                        MarkedText.from(
                                                exclusion.workerId(),
                                                exclusion
                                                        .reason()
                                                        .substring(exclusion.reason().indexOf(' ')),
                                                " for wrong results")))
                        .toList());
    }

    private static MarkedText describeShard(String workerId, ShardStatus shard) {
        MarkedText worker = MarkedText.worker(workerId);
        String layers = Coverage.describe(List.of(shard.span()));
        return switch (shard.phase()) {
            case FETCHING ->
                    MarkedText.format(
                            "Worker %s is fetching %s (%s %).", worker, layers, percent(shard));
            case LOADING -> MarkedText.format("Worker %s is loading %s.", worker, layers);
            case DRAINING -> MarkedText.format("Worker %s is draining %s.", worker, layers);
            case FAILED, SERVING -> MarkedText.EMPTY;
        };
    }

    private static long percent(ShardStatus shard) {
        return shard.bytesTotal() <= 0
                ? 0
                : (long) (100.0 * shard.bytesDone() / shard.bytesTotal());
    }
}
