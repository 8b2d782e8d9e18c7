package coop.sahkar.deploy.e2e;

import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;

/** Derives from a pool's status which workers serve which layers. */
final class Serving {
    private Serving() {}

    /** Ids of the workers that serve a shard, in layer order. */
    static List<String> chain(PoolStatus status) {
        record Served(int first, String worker) {}
        List<Served> served = new ArrayList<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            for (ShardReport shard : worker.getShardsList()) {
                if (shard.getState() == ShardState.SHARD_STATE_SERVING) {
                    served.add(
                            new Served(
                                    shard.getSpan().getFirst(), worker.getHello().getWorkerId()));
                }
            }
        }
        served.sort(Comparator.comparingInt(Served::first).thenComparing(Served::worker));
        return served.stream().map(Served::worker).toList();
    }

    /** Whether each of these workers can be routed to, and holds and serves exactly its shards. */
    static boolean matches(PoolStatus status, Map<String, List<AssignedShard>> assignments) {
        return assignments.entrySet().stream()
                .allMatch(assigned ->
                        status.getWorkersList().stream()
                                .filter(worker ->
                                        worker.getHello().getWorkerId().equals(assigned.getKey()))
                                .anyMatch(worker ->
                                        isRoutable(worker)
                                                && servesOnly(worker, assigned.getValue())));
    }

    private static boolean isRoutable(WorkerStatus worker) {
        return worker.getPresent()
                && !worker.getLeaving()
                && worker.getReach() != ReachState.REACH_STATE_TESTING
                && worker.getReach() != ReachState.REACH_STATE_UNREACHABLE;
    }

    private static boolean servesOnly(WorkerStatus worker, List<AssignedShard> shards) {
        return worker.getShardsCount() == shards.size()
                && worker.getShardsList().stream()
                        .filter(shard -> shard.getState() == ShardState.SHARD_STATE_SERVING)
                        .map(Serving::asAssigned)
                        .toList()
                        .containsAll(shards);
    }

    private static AssignedShard asAssigned(ShardReport shard) {
        Span span = new Span(shard.getSpan().getFirst(), shard.getSpan().getEnd());
        return new AssignedShard(shard.getModelId(), span, shard.getKvCells());
    }

    /** Whether every served layer of a model is served by at least two workers. */
    static boolean isReplicated(PoolStatus status, String model) {
        Map<Integer, Set<String>> holders = new TreeMap<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            worker.getShardsList().stream()
                    .filter(shard -> worker.getPresent() && shard.getModelId().equals(model))
                    .filter(shard -> shard.getState() == ShardState.SHARD_STATE_SERVING)
                    .map(ShardReport::getSpan)
                    .flatMapToInt(span -> IntStream.range(span.getFirst(), span.getEnd()))
                    .mapToObj(block -> holders.computeIfAbsent(block, _ -> new TreeSet<>()))
                    .forEach(ids -> ids.add(worker.getHello().getWorkerId()));
        }
        return holders.values().stream().allMatch(ids -> ids.size() > 1);
    }
}
