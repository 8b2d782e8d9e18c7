package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.cost.Hardware;
import coop.sahkar.coordinator.cost.StageEstimator;
import coop.sahkar.coordinator.cost.StageTime;
import coop.sahkar.coordinator.cost.Turn;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.UnreportedLoad;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.function.ToIntFunction;

/** Lists the shards of one model that live workers can offer as route stages. Pure. */
final class StageOffers {

    /**
     * The weight of a session in another shard of the same worker. It competes for compute like a
     * session in this shard but shares no batch with it. The weight concentrates sessions into few,
     * large batches.
     */
    private static final int OTHER_SHARD_WEIGHT = 2;

    /** An external engine's time per token until it has reported one. */
    private static final int DEFAULT_ENGINE_MICROS = 20_000;

    private StageOffers() {}

    /** Returns the shards in one phase, as a session that is not idle-only sees them. */
    static List<StageOffer> of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> presence,
            ShardStatus.Phase phase) {
        return of(state, model, presence, phase, false);
    }

    /**
     * Returns the shards in one phase. Draining ones accept only sessions that they have cached.
     *
     * @param flex whether the session is idle-only. Any other preempts such sessions, so it does
     *     not see their load.
     */
    static List<StageOffer> of(
            PoolState state,
            ModelRecord model,
            SortedMap<String, WorkerPresence> presence,
            ShardStatus.Phase phase,
            boolean flex) {
        List<StageOffer> offers = new ArrayList<>();
        for (WorkerPresence status : presence.values()) {
            if (!status.isReachable()
                    || state.members().excluded().containsKey(status.workerId())) {
                continue;
            }
            WorkerRecord worker = state.workers().get(status.workerId());
            for (ShardStatus shard : status.shards()) {
                boolean usable =
                        shard.phase() == phase
                                && shard.modelId().equals(model.id())
                                && shard.span().end() <= model.manifest().blockCount()
                                && (!shard.isEngine()
                                        || shard.span().length() == model.manifest().blockCount());
                if (worker != null && usable) {
                    offers.add(offer(worker, model, status, shard, flex));
                }
            }
        }
        return offers;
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
            WorkerRecord worker,
            ModelRecord model,
            WorkerPresence status,
            ShardStatus shard,
            boolean flex) {
        return new StageOffer(
                worker.id(),
                status.endpointOr(worker.endpoint()),
                shard.span(),
                time(worker, status, model, shard),
                shard.kvCells(),
                freePositions(status, shard, flex),
                weightedSessions(status, shard, flex ? status::sessions : status::standardSessions),
                flex || shard.flex().sessions() == 0 ? shard.queuedRows() : 0);
    }

    private static int weightedSessions(
            WorkerPresence status, ShardStatus shard, ToIntFunction<ShardStatus> sessions) {
        int own = sessions.applyAsInt(shard);
        int all = status.shards().stream().mapToInt(sessions).sum();
        return own + OTHER_SHARD_WEIGHT * (all - own);
    }

    /**
     * Returns the times of a session running alone; contention is priced separately. An 8-bit KV
     * cache counts with the attention of a long chat, since a short one does not show its cost.
     */
    private static StageTime time(
            WorkerRecord worker, WorkerPresence status, ModelRecord model, ShardStatus shard) {
        if (shard.isEngine()) {
            int micros = shard.timings().soloDecodeMicros();
            return StageEstimator.ofToken(1e3 * (micros > 0 ? micros : DEFAULT_ENGINE_MICROS));
        }
        GpuMemory gpus = status.gpus();
        long lent = worker.memoryBytes() + gpus.bytes();
        KvMode usual = KvMode.usualFor(status.traits()::has);
        Hardware hardware =
                new Hardware(
                        lent,
                        gpus.bytes(),
                        worker.decodeBytesPerSecond(),
                        gpus.bytesPerSecond(),
                        usual);
        boolean slowCache =
                gpus.bytes() == 0
                        && model.footprint().modeFor(shard.span(), shard.kvCells(), lent, usual)
                                != usual;
        Turn turn = Turn.tokenAt(slowCache ? shard.kvCells() / 2 : 0);
        StageTime estimate =
                new StageEstimator(model.footprint(), model.manifest().experts())
                        .time(shard.span(), shard.kvCells(), hardware, 0, turn);
        double token = 1e3 * shard.timings().soloDecodeMicros();
        if (token == 0) {
            return estimate;
        }
        StageTime prompts = shard.batchTimes();
        if (prompts == null) {
            prompts = gpus.bytes() > 0 ? estimate : StageEstimator.ofToken(token);
        }
        return new StageTime(
                token,
                estimate.tokenAttention(),
                prompts.batch(),
                prompts.row(),
                estimate.rowAttention(),
                prompts.maxRows());
    }

    private static long freePositions(WorkerPresence status, ShardStatus shard, boolean flex) {
        if (flex && !acceptsFlex(status, shard)) {
            return StageOffer.CLOSED;
        }
        if (shard.isEngine()) {
            return status.standardSessions(shard) < shard.engine().slots() ? shard.kvCells() : 0;
        }
        if (shard.kvCells() <= 0) {
            return StageOffer.UNKNOWN;
        }
        UnreportedLoad unreported = status.unreported(shard);
        long preemptible = flex ? 0 : shard.flex().positions() + unreported.flexPositions();
        long reserved = shard.kvReserved() + unreported.positions() - preemptible;
        return Math.clamp(shard.kvCells() - reserved, 0, shard.kvCells());
    }

    /** All shards of a worker share its compute, so each of them must be free of other sessions. */
    private static boolean acceptsFlex(WorkerPresence status, ShardStatus shard) {
        int maxSessions = shard.flex().maxSessions();
        return (maxSessions == 0 || status.sessions(shard) < maxSessions)
                && status.shards().stream().allMatch(any -> status.standardSessions(any) == 0);
    }
}
