package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Derives two things from recent worker reports: the demand for each model, and which shards failed
 * on which workers. Soft state: a starting coordinator assumes equal demand for all models and
 * relearns it within a minute.
 *
 * <p>Demand is measured by the rows that head stages computed, because every prompt and completion
 * token passes exactly one head. It is coarsely quantized with hysteresis, so that plans do not
 * follow noise.
 */
final class ReportHistory {
    private static final double DEMAND_DECAY_MILLIS = 60_000;

    /**
     * Demand is quantized to a power of this value and updated only when it is off by more than
     * this factor.
     */
    private static final double DEMAND_STEP = 4;

    /**
     * How long a shard is not reassigned to a worker after a first failure. Doubles with each
     * further one.
     */
    static final long FAILURE_BACKOFF_MILLIS = 300_000;

    private static final int MAX_DOUBLINGS = 8;

    /** The backoff resets after this long without a failure. */
    private static final long BACKOFF_RESET_MILLIS = 24 * 60 * 60 * 1_000L;

    /** Identifies one shard on one worker. */
    private record WorkerShard(String worker, String model, Span span)
            implements Comparable<WorkerShard> {
        @Override
        public int compareTo(WorkerShard other) {
            int byWorker = worker.compareTo(other.worker);
            int byModel = byWorker != 0 ? byWorker : model.compareTo(other.model);
            return byModel != 0 ? byModel : span.compareTo(other.span);
        }
    }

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

    private static final class Demand {
        double rows;
        long quantized = 1;
    }

    private Map<WorkerShard, Long> rows = new LinkedHashMap<>();
    private final SortedMap<String, Demand> demands = new TreeMap<>();
    private final SortedMap<WorkerShard, Failure> failures = new TreeMap<>();
    private long observedAtMillis = Long.MIN_VALUE;

    /** Updates demand and failures from the workers' current reports. */
    void observe(PlacementSnapshot snapshot, List<WorkerPresence> workers) {
        long now = snapshot.nowMillis();
        double elapsedMillis = observedAtMillis == Long.MIN_VALUE ? 0 : now - observedAtMillis;
        observedAtMillis = now;
        Set<String> models = snapshot.state().models().keySet();
        demands.keySet().retainAll(models);
        demands.values()
                .forEach(demand -> demand.rows *= Math.exp(-elapsedMillis / DEMAND_DECAY_MILLIS));
        Map<WorkerShard, Long> newRows = LinkedHashMap.newLinkedHashMap(rows.size());
        for (WorkerPresence worker : workers) {
            for (ShardStatus shard : worker.shards()) {
                observe(worker.workerId(), shard, newRows, now);
            }
            for (ShardStatus prefetch : worker.prefetches()) {
                observe(worker.workerId(), prefetch, newRows, now);
            }
        }
        rows = newRows;
        demands.values().forEach(ReportHistory::quantize);
        failures.keySet().removeIf(failed -> !models.contains(failed.model()));
        failures.values()
                .removeIf(
                        old -> !old.isInBackoff(now) && now - old.atMillis >= BACKOFF_RESET_MILLIS);
    }

    private void observe(
            String worker, ShardStatus shard, Map<WorkerShard, Long> newRows, long now) {
        boolean servingHead = shard.serving() && shard.span().isHead();
        boolean failed = shard.phase() == ShardStatus.Phase.FAILED;
        if (!servingHead && !failed) {
            return;
        }
        WorkerShard key = new WorkerShard(worker, shard.modelId(), shard.span());
        if (failed) {
            Failure previous = failures.get(key);
            failures.put(key, previous == null ? new Failure(0, now) : previous.seenAgain(now));
            return;
        }
        // Rows that a shard computed before it was first observed are not recent demand.
        long previous = rows.getOrDefault(key, shard.rowsComputed());
        long delta = shard.rowsComputed() - previous;
        newRows.put(key, shard.rowsComputed());
        demands.computeIfAbsent(shard.modelId(), _ -> new Demand()).rows += Math.max(0, delta);
    }

    private static void quantize(Demand demand) {
        double perSecond = Math.max(1, demand.rows * 1000 / DEMAND_DECAY_MILLIS);
        if (perSecond > demand.quantized * DEMAND_STEP
                || perSecond < demand.quantized / DEMAND_STEP) {
            double steps = Math.round(Math.log(perSecond) / Math.log(DEMAND_STEP));
            demand.quantized = Math.max(1, Math.round(Math.pow(DEMAND_STEP, steps)));
        }
    }

    /** Returns a model's approximate demand in tokens per second; at least 1. */
    long demand(String modelId) {
        Demand demand = demands.get(modelId);
        return demand == null ? 1 : demand.quantized;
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
