package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.control.assignment.WorkerAdapter;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.v1.LoadTestResult;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/**
 * The load tests of untested architectures and the loads that crash, as workers last reported them.
 * Thread-safe.
 */
public final class LoadTestResults {
    /** By worker id, and then by model id; only for workers that have any. */
    private final Map<String, Map<String, LoadTestResult>> byWorker = new ConcurrentHashMap<>();

    void onReport(String workerId, WorkerReport report) {
        Map<String, LoadTestResult> results =
                report.getShardsList().stream()
                        .filter(ShardReport::hasLoadTest)
                        .collect(
                                Collectors.toMap(
                                        ShardReport::getModelId,
                                        shard -> truncated(shard.getLoadTest()),
                                        (first, _) -> first));
        if (results.isEmpty()) {
            byWorker.remove(workerId);
        } else {
            byWorker.put(workerId, results);
        }
    }

    private static LoadTestResult truncated(LoadTestResult result) {
        return result.toBuilder().setFailure(WorkerAdapter.truncate(result.getFailure())).build();
    }

    /**
     * Returns the passed test with the largest KV cache among a model's assigned workers, or else a
     * failure if all of them have failed. Guests' results count only if no member's worker is
     * assigned.
     */
    public Optional<LoadTestResult> of(PoolState state, WorkerStandings standings, String modelId) {
        if (byWorker.values().stream().noneMatch(results -> results.containsKey(modelId))) {
            return Optional.empty();
        }
        List<String> assigned =
                state.placement().assignments().entrySet().stream()
                        .filter(worker ->
                                worker.getValue().stream()
                                        .anyMatch(shard -> shard.modelId().equals(modelId)))
                        .map(Map.Entry::getKey)
                        .toList();
        List<LoadTestResult> results =
                standings.preferMembers(assigned).stream()
                        .map(id ->
                                byWorker.getOrDefault(id, Map.of())
                                        .getOrDefault(modelId, LoadTestResult.getDefaultInstance()))
                        .toList();
        if (results.stream().noneMatch(result -> result.getFailure().isEmpty())) {
            return results.stream().findFirst();
        }
        return results.stream()
                .filter(result -> result.getKvCells() > 0)
                .max(Comparator.comparingInt(LoadTestResult::getKvCells));
    }
}
