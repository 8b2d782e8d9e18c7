package coop.sahkar.coordinator.placement;

import com.google.common.collect.Iterables;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.placement.Activity.WorkerShard;
import coop.sahkar.coordinator.state.AssignedShard;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Remembers from the workers' reports how models and shards are used, and which shards failed. Soft
 * state.
 */
final class ReportHistory {

    /**
     * How long a shard is not reassigned to a worker after a first failure. Doubles with each
     * further one.
     */
    static final long FAILURE_BACKOFF_MILLIS = 300_000;

    private static final int MAX_DOUBLINGS = 8;

    /** The backoff resets after this long without a failure. */
    private static final long BACKOFF_RESET_MILLIS = 24 * 60 * 60 * 1_000L;

    /**
     * A failure to download or load a shard.
     *
     * @param retries how many retries after a backoff have failed too
     * @param atMillis when the failure was last reported
     */
    private record Failure(int retries, long atMillis) {
        boolean isInBackoff(long nowMillis) {
            return nowMillis - atMillis
                    < FAILURE_BACKOFF_MILLIS << Math.min(retries, MAX_DOUBLINGS);
        }

        Failure seenAgain(long nowMillis) {
            return new Failure(isInBackoff(nowMillis) ? retries : retries + 1, nowMillis);
        }
    }

    private Map<WorkerShard, ShardStatus> reports = Map.of();
    private Map<WorkerShard, Activity.Use> uses = Map.of();
    private final SortedMap<String, WorkloadMeter> meters = new TreeMap<>();
    private final Map<WorkerShard, Failure> failures = new LinkedHashMap<>();
    private long observedAtMillis;

    /** Reads the workers' current reports. */
    void observe(PlacementSnapshot snapshot, List<WorkerPresence> workers) {
        long now = snapshot.nowMillis();
        Map<WorkerShard, ShardStatus> newReports = new LinkedHashMap<>();
        Map<WorkerShard, Activity.Use> newUses = new LinkedHashMap<>();
        for (WorkerPresence worker : workers) {
            for (ShardStatus shard : Iterables.concat(worker.shards(), worker.prefetches())) {
                WorkerShard key = new WorkerShard(worker.workerId(), shard.modelId(), shard.span());
                boolean running = worker.sessions(shard) > 0;
                if (shard.phase() == ShardStatus.Phase.FAILED) {
                    failures.merge(key, new Failure(0, now), (old, _) -> old.seenAgain(now));
                } else if (shard.phase() != ShardStatus.Phase.DRAINING) {
                    meter(shard.modelId()).addReplica(shard.span(), running);
                }
                if (shard.serving()) {
                    meter(shard.modelId()).add(shard, reports.get(key));
                    newReports.put(key, shard);
                }
                if (running || shard.holdsLongChat()) {
                    long before = uses.getOrDefault(key, Activity.Use.NONE).busyAtMillis();
                    long busyAt = running ? snapshot.unixMillis() : before;
                    newUses.put(key, new Activity.Use(running, shard.holdsLongChat(), busyAt));
                }
            }
        }
        Set<String> models = snapshot.state().models().keySet();
        meters.keySet().retainAll(models);
        meters.values().forEach(meter -> meter.update(Math.max(0, now - observedAtMillis)));
        failures.keySet().removeIf(failed -> !models.contains(failed.model()));
        failures.values()
                .removeIf(
                        old -> !old.isInBackoff(now) && now - old.atMillis >= BACKOFF_RESET_MILLIS);
        reports = newReports;
        uses = newUses;
        observedAtMillis = now;
    }

    WorkloadMeter meter(String modelId) {
        return meters.computeIfAbsent(modelId, _ -> new WorkloadMeter());
    }

    Map<WorkerShard, Activity.Use> uses() {
        return uses;
    }

    /** Returns the shards that are in failure backoff, by worker. */
    SortedMap<String, List<AssignedShard>> failedShards() {
        SortedMap<String, List<AssignedShard>> failed = new TreeMap<>();
        failures.forEach((key, failure) -> {
            if (failure.isInBackoff(observedAtMillis)) {
                failed.computeIfAbsent(key.worker(), _ -> new ArrayList<>())
                        .add(new AssignedShard(key.model(), key.span(), 0));
            }
        });
        return failed;
    }
}
