package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;

/** Lists the shards of one model that live workers can offer as route stages. Pure. */
final class StageOffers {
    private static final long DEFAULT_BYTES_PER_SECOND = 4_000_000_000L;

    /**
     * The weight of a session in another shard of the same worker. It competes for compute like a
     * session in this shard but shares no batch with it. The weight concentrates sessions into few,
     * large batches.
     */
    private static final int OTHER_SHARD_WEIGHT = 2;

    /**
     * Attention over a half-full 8-bit cache takes a CPU this many more reads of a full F16 one.
     */
    private static final int QUANTIZED_CACHE_READS = 3;

    private StageOffers() {}

    /**
     * Returns the shards in one phase. Draining ones accept only sessions that they have cached.
     */
    static List<StageOffer> of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> presence,
            ShardStatus.Phase phase) {
        List<StageOffer> offers = new ArrayList<>();
        for (WorkerPresence status : presence.values()) {
            if (status.reach() == Reach.TESTING
                    || status.reach() == Reach.UNREACHABLE
                    || state.members().excluded().containsKey(status.workerId())) {
                continue;
            }
            WorkerRecord worker = state.workers().get(status.workerId());
            for (ShardStatus shard : status.shards()) {
                boolean usable =
                        shard.phase() == phase
                                && shard.modelId().equals(model.id())
                                && shard.span().end() <= model.manifest().blockCount();
                if (worker != null && usable) {
                    offers.add(offer(worker, model, status, shard));
                }
            }
        }
        return offers;
    }

    /**
     * Returns the ids of workers that can serve several stages of a route; none until all
     * coordinators can read such tickets.
     */
    static SortedSet<String> multiStageWorkers(
            PoolState state, SortedMap<String, WorkerPresence> presence) {
        SortedSet<String> multiStage = new TreeSet<>();
        if (state.cluster().level() >= FeatureLevel.MULTI_STAGE) {
            for (WorkerPresence worker : presence.values()) {
                if (worker.multiStage()) {
                    multiStage.add(worker.workerId());
                }
            }
        }
        return multiStage;
    }

    /** Returns the offers of workers that are not leaving, which are preferred for sessions. */
    static List<StageOffer> withoutLeaving(
            List<StageOffer> offers, Map<String, WorkerPresence> presence) {
        return offers.stream()
                .filter(offer -> {
                    WorkerPresence worker = presence.get(offer.workerId());
                    return worker == null || worker.state() != State.LEAVING;
                })
                .toList();
    }

    private static StageOffer offer(
            WorkerRecord worker, ModelRecord model, WorkerPresence status, ShardStatus shard) {
        return new StageOffer(
                worker.id(),
                status.endpointOr(worker.endpoint()),
                shard.span(),
                computeMicros(worker, status.gpus(), model, shard)
                        + quantizedCacheMicros(worker, status, model, shard),
                shard.kvCells(),
                freePositions(status, shard),
                weightedSessions(status, shard),
                shard.queuedRows());
    }

    private static int weightedSessions(WorkerPresence status, ShardStatus shard) {
        int own = status.sessions(shard);
        int all = status.shards().stream().mapToInt(status::sessions).sum();
        return own + OTHER_SHARD_WEIGHT * (all - own);
    }

    /**
     * Returns the time per token of a session running alone; contention is priced separately from
     * the session count.
     */
    private static long computeMicros(
            WorkerRecord worker, GpuMemory gpus, ModelRecord model, ShardStatus shard) {
        if (shard.timings().soloDecodeMicros() > 0) {
            return shard.timings().soloDecodeMicros();
        }

        long bytes = model.footprint().decodeBytes(shard.span());
        double onGpu = gpus.bytesPerSecond() > 0 ? Math.min(1, (double) gpus.bytes() / bytes) : 0;
        double secondsPerByte =
                (1 - onGpu) / cpuSpeed(worker) + onGpu / Math.max(1, gpus.bytesPerSecond());
        return (long) (1e6 * bytes * model.manifest().experts().activeShare() * secondsPerByte);
    }

    /**
     * Returns what an 8-bit KV cache adds on a CPU in a long chat, which short ones do not show.
     */
    private static long quantizedCacheMicros(
            WorkerRecord worker, WorkerPresence status, ModelRecord model, ShardStatus shard) {
        ModelFootprint footprint = model.footprint();
        KvMode usual = KvMode.usualFor(status.traits()::has);
        if (status.gpus().bytes() > 0
                || footprint.modeFor(shard.span(), shard.kvCells(), worker.memoryBytes(), usual)
                        == usual) {
            return 0;
        }
        return (long)
                (1e6
                        * QUANTIZED_CACHE_READS
                        * footprint.cacheBytes(shard.span(), shard.kvCells(), usual)
                        / cpuSpeed(worker));
    }

    private static long cpuSpeed(WorkerRecord worker) {
        return worker.decodeBytesPerSecond() > 0
                ? worker.decodeBytesPerSecond()
                : DEFAULT_BYTES_PER_SECOND;
    }

    private static long freePositions(WorkerPresence status, ShardStatus shard) {
        if (shard.kvCells() <= 0) {
            return StageOffer.UNKNOWN;
        }
        long reserved = shard.kvReserved() + status.unreported(shard).positions();
        return Math.clamp(shard.kvCells() - reserved, 0, shard.kvCells());
    }
}
