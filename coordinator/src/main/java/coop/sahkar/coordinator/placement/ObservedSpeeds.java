package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Corrects the speed that a worker claims by the time that its shards take for a lone chat's
 * tokens. The correction follows only a large error that lasts a minute, so that a busy moment
 * moves no shard. Soft state.
 */
final class ObservedSpeeds {
    static final long WINDOW_MILLIS = 60_000;

    /** A worker reports about once a second. */
    private static final int MIN_SAMPLES = 30;

    /** A speed that is off by less than this factor stays as it is. */
    private static final double MIN_ERROR = 1.5;

    /** Shorter steps are mostly overhead and scheduling noise. */
    private static final double MIN_STEP_NANOS = 20e6;

    /** A worker that got no shard for so long is believed again. */
    private static final long FORGET_AFTER_MILLIS = 7 * 24 * 60 * 60_000L;

    private static final class Samples {
        /** How many times slower than claimed the worker is taken to be. */
        double slowdown = 1;

        long rowsComputed;
        long startMillis;
        int count;

        /** Bounds of the slowdown that all samples of the window agree on. */
        double atLeast;

        double atMost;
    }

    private final Map<String, Samples> byWorker = new TreeMap<>();

    /** Takes new samples, and returns the input with corrected speeds. */
    PlanInput apply(PlanInput input, PlacementSnapshot snapshot) {
        long now = snapshot.nowMillis();
        byWorker.entrySet()
                .removeIf(entry ->
                        now - entry.getValue().startMillis > FORGET_AFTER_MILLIS
                                || !snapshot.presence().containsKey(entry.getKey()));
        SortedMapCursor<WorkerPresence> presence = new SortedMapCursor<>(snapshot.presence());
        for (PlanWorker worker : input.workers()) {
            WorkerPresence status = presence.seek(worker.id());
            List<ShardStatus> shards = status == null ? List.of() : status.shards();
            for (ShardStatus shard : shards) {
                if (shard.sessions() == 1
                        && shard.timings().soloDecodeMicros() > 0
                        && shards.stream().mapToInt(ShardStatus::sessions).sum() == 1) {
                    input.models().stream()
                            .filter(model ->
                                    model.id().equals(shard.modelId())
                                            && model.cuts().allow(shard.span()))
                            .forEach(model -> sample(worker, model, shard, now));
                }
            }
        }
        if (byWorker.values().stream().allMatch(samples -> samples.slowdown == 1)) {
            return input;
        }
        return input.withWorkers(
                input.workers().stream()
                        .map(worker ->
                                worker.slowedBy(
                                        byWorker.getOrDefault(worker.id(), new Samples()).slowdown))
                        .toList());
    }

    private void sample(PlanWorker worker, PlanModel model, ShardStatus shard, long now) {
        Samples samples = byWorker.computeIfAbsent(worker.id(), _ -> new Samples());
        if (samples.rowsComputed == shard.rowsComputed()) {
            return;
        }
        samples.rowsComputed = shard.rowsComputed();
        WorkerAllocation claims = new WorkerAllocation(worker, 0);
        SpanCosts costs = new SpanCosts(model, List.of(claims.usualKvMode()));
        SpanCosts.TokenTime shallow = costs.time(shard.span(), shard.kvCells(), claims, 0, 0);
        SpanCosts.TokenTime deep =
                costs.time(
                        shard.span(),
                        shard.kvCells(),
                        claims,
                        0,
                        (int) Math.min(shard.kvCells(), shard.occupiedPositions()));
        double observed = 1e3 * shard.timings().soloDecodeMicros() - shallow.fixed();
        if (samples.count++ == 0) {
            samples.startMillis = now;
            samples.atLeast = Double.MAX_VALUE;
            samples.atMost = 0;
        }
        double atLeast =
                observed < MIN_STEP_NANOS
                        ? 0
                        : observed / Math.max(1, deep.decode() - deep.fixed());
        samples.atLeast = Math.min(samples.atLeast, atLeast);
        samples.atMost =
                Math.max(
                        samples.atMost,
                        Math.max(MIN_STEP_NANOS, observed)
                                / Math.max(1, shallow.decode() - shallow.fixed()));
        if (samples.count >= MIN_SAMPLES && now - samples.startMillis >= WINDOW_MILLIS) {
            samples.count = 0;
            if (samples.atLeast >= MIN_ERROR * samples.slowdown) {
                samples.slowdown = samples.atLeast;
            } else if (samples.atMost < samples.slowdown / MIN_ERROR) {
                samples.slowdown = samples.atMost;
            }
        }
    }
}
