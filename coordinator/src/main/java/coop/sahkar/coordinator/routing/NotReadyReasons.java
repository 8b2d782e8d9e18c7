package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** Why nobody serves some blocks of a model now, in sentences: whom it waits for. Pure. */
final class NotReadyReasons {
    private static final int MOST = 3;

    private NotReadyReasons() {}

    /**
     * Looks at one model.
     *
     * @param holders at least those who hold, or work on, a part of it and are here
     * @param missing the blocks that nobody serves; empty where only the parts do not fit together
     */
    static String of(
            PoolState state,
            ModelRecord model,
            Collection<WorkerPresence> holders,
            List<Span> missing) {
        Set<String> here =
                holders.stream()
                        .filter(WorkerPresence::reports)
                        .map(WorkerPresence::workerId)
                        .collect(Collectors.toSet());
        List<String> excuses = new ArrayList<>();
        for (Map.Entry<String, List<AssignedShard>> assigned :
                state.placement().assignments().entrySet()) {
            List<Span> awaited =
                    assigned.getValue().stream()
                            .filter(shard -> shard.modelId().equals(model.id()))
                            .map(AssignedShard::span)
                            .filter(span -> missing.stream().anyMatch(gap -> gap.overlaps(span)))
                            .toList();
            if (!awaited.isEmpty() && !here.contains(assigned.getKey())) {
                excuses.add(
                        "Worker %s, which is to serve %s, is away."
                                .formatted(assigned.getKey(), Coverage.inWords(awaited)));
            }
        }
        for (WorkerPresence worker : holders) {
            for (ShardStatus shard : worker.shards()) {
                if (shard.modelId().equals(model.id()) && !shard.serving()) {
                    excuses.add(excuse(worker.workerId(), shard));
                }
            }
        }
        if (excuses.isEmpty()) {
            return "Workers are about to be told to fetch them; try again in a moment.";
        }
        return String.join(" ", excuses.subList(0, Math.min(MOST, excuses.size())));
    }

    private static String excuse(String workerId, ShardStatus shard) {
        String blocks = Coverage.inWords(List.of(shard.span()));
        return switch (shard.phase()) {
            case FETCHING ->
                    "Worker %s is fetching %s (%d %%).".formatted(workerId, blocks, percent(shard));
            case LOADING -> "Worker %s is loading %s.".formatted(workerId, blocks);
            case DRAINING -> "Worker %s is giving up %s.".formatted(workerId, blocks);
            case FAILED ->
                    "Worker %s failed with %s: %s".formatted(workerId, blocks, shard.failure());
            case SERVING -> "";
        };
    }

    private static long percent(ShardStatus shard) {
        return shard.bytesTotal() <= 0
                ? 0
                : (long) (100.0 * shard.bytesDone() / shard.bytesTotal());
    }
}
