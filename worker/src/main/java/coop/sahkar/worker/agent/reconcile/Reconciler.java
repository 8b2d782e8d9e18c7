package coop.sahkar.worker.agent.reconcile;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.ByteSizes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Compares the desired shards with the observed ones and decides what a worker does next. Assigned
 * shards are never disturbed; unassigned shards drain first; lent memory is never exceeded, so a
 * new shard waits for memory that an old one, a failed one or a draft model is about to free.
 *
 * <p>A pure function: no I/O, no clock. It runs after every change and never repeats an action,
 * because applying an action changes the observed state.
 */
public final class Reconciler {

    private final Map<ShardKey, DesiredShard> desired = new TreeMap<>();
    private final Map<ShardKey, ObservedShard> observed = new TreeMap<>();
    private final long lentBytes;
    private final long gpuBytes;
    private final long draftBytes;
    private final long nowMillis;
    private long freeBytes;

    private Reconciler(
            DesiredState desired,
            List<ObservedShard> observed,
            long lentBytes,
            long gpuBytes,
            long draftBytes,
            long nowMillis) {
        desired.shards().forEach(shard -> this.desired.putIfAbsent(shard.key(), shard));
        observed.forEach(shard -> this.observed.put(shard.key(), shard));
        this.lentBytes = lentBytes;
        this.gpuBytes = gpuBytes;
        this.draftBytes = draftBytes;
        this.nowMillis = nowMillis;
        this.freeBytes =
                lentBytes
                        - draftBytes
                        - observed.stream()
                                .filter(ObservedShard::inMemory)
                                .mapToLong(ObservedShard::memoryBytes)
                                .sum();
    }

    /**
     * Returns the actions to apply now, in order.
     *
     * @param lentBytes memory that the donor lends
     * @param gpuBytes the part of it that is on GPUs
     * @param draftBytes the part of it that draft models hold, and give up for a fetched shard
     */
    public static List<Action> next(
            DesiredState desired,
            List<ObservedShard> observed,
            long lentBytes,
            long gpuBytes,
            long draftBytes,
            long nowMillis) {
        return new Reconciler(desired, observed, lentBytes, gpuBytes, draftBytes, nowMillis)
                .actions();
    }

    private List<Action> actions() {
        List<Action> actions = new ArrayList<>();
        for (ObservedShard shard : observed.values()) {
            if (shard.phase() == ShardPhase.FAILED && shard.inMemory()) {
                continue; // dropping it now would count its memory as free
            }
            if (isWanted(shard)) {
                advance(shard, actions);
            } else {
                retire(shard, actions);
            }
        }
        for (DesiredShard shard : desired.values()) {
            if (!observed.containsKey(shard.key())) {
                actions.add(new Action.Fetch(shard));
            }
        }
        return actions;
    }

    private boolean isWanted(ObservedShard shard) {
        DesiredShard spec = desired.get(shard.key());
        return spec != null && spec.kvCells() == shard.kvCells();
    }

    private void advance(ObservedShard shard, List<Action> actions) {
        switch (shard.phase()) {
            case FETCHING, LOADING, SERVING -> {}
            case FETCHED -> load(shard, actions);
            case LOADED -> actions.add(new Action.Serve(shard.key()));
            // Unassigned and then assigned again: draining cannot be undone.
            case DRAINING -> {}
            case DRAINED -> actions.add(new Action.Drop(shard.key()));
            case FAILED -> {
                if (nowMillis >= shard.retryAtMillis()) {
                    actions.add(new Action.Drop(shard.key()));
                    DesiredShard spec = desired.get(shard.key());
                    if (spec != null) {
                        actions.add(new Action.Fetch(spec));
                    }
                }
            }
        }
    }

    private static void retire(ObservedShard shard, List<Action> actions) {
        switch (shard.phase()) {
            case SERVING -> actions.add(new Action.Drain(shard.key()));
            case DRAINING, LOADING -> {}
            case FETCHING, FETCHED, LOADED, DRAINED, FAILED ->
                    actions.add(new Action.Drop(shard.key()));
        }
    }

    private void load(ObservedShard shard, List<Action> actions) {
        boolean exceedsGpu = gpuBytes > 0 && lentBytes - freeBytes + shard.memoryBytes() > gpuBytes;
        if (exceedsGpu && reclaimableBytes() > 0) {
            return; // layers that find the GPU full would stay in RAM
        }
        if (shard.memoryBytes() <= freeBytes) {
            freeBytes -= shard.memoryBytes();
            actions.add(new Action.Load(shard.key()));
        } else if (shard.memoryBytes() > freeBytes + draftBytes + reclaimableBytes()) {
            actions.add(new Action.Fail(shard.key(), outOfMemoryMessage(shard)));
        }
    }

    /** Returns the memory that retiring shards are about to free. */
    private long reclaimableBytes() {
        return observed.values().stream()
                .filter(shard -> shard.inMemory() && isRetiring(shard))
                .mapToLong(ObservedShard::memoryBytes)
                .sum();
    }

    private boolean isRetiring(ObservedShard shard) {
        return !isWanted(shard)
                || shard.phase() == ShardPhase.DRAINING
                || shard.phase() == ShardPhase.DRAINED
                || shard.phase() == ShardPhase.FAILED;
    }

    private String outOfMemoryMessage(ObservedShard shard) {
        return outOfMemoryMessage(
                shard.key(), shard.memoryBytes(), freeBytes + draftBytes, lentBytes);
    }

    public static String outOfMemoryMessage(ShardKey key, long needed, long free, long lent) {
        return "%s: needs %s of memory, %s lent, %s of it free; lend more or wait for"
                        .formatted(
                                key.description(),
                                ByteSizes.formatRoundedUp(needed),
                                ByteSizes.format(lent),
                                ByteSizes.format(Math.max(0, free)))
                + " another placement";
    }
}
