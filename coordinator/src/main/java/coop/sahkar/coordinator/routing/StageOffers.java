package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;

/** What the workers that are here offer for one model. Pure. */
final class StageOffers {
    private static final long UNMEASURED_BYTES_PER_SECOND = 4_000_000_000L;

    /**
     * A session in another shard of the same worker counts so many fold: it takes the processor as
     * one in this shard does, and shares no batch with it. So a crowd gathers in few, wide batches.
     */
    private static final int APART = 2;

    private StageOffers() {}

    static List<StageOffer> of(
            PoolState state, ModelRecord model, SortedMap<String, WorkerPresence> presence) {
        List<StageOffer> offers = new ArrayList<>();
        for (WorkerPresence here : presence.values()) {
            if (here.reach() == Reach.TESTING || here.reach() == Reach.UNREACHABLE) {
                continue;
            }
            WorkerRecord worker = state.workers().get(here.workerId());
            for (ShardStatus shard : here.shards()) {
                boolean fits =
                        shard.serving()
                                && shard.modelId().equals(model.id())
                                && shard.span().end() <= model.manifest().blockCount();
                if (worker != null && fits) {
                    offers.add(offer(worker, model, here, shard));
                }
            }
        }
        return offers;
    }

    /**
     * Ids of workers that can be several stages of a route; none as long as a coordinator could not
     * read that.
     */
    static SortedSet<String> several(PoolState state, SortedMap<String, WorkerPresence> presence) {
        SortedSet<String> several = new TreeSet<>();
        if (state.cluster().level() >= FeatureLevel.SEVERAL_STAGES) {
            for (WorkerPresence worker : presence.values()) {
                if (worker.severalStages()) {
                    several.add(worker.workerId());
                }
            }
        }
        return several;
    }

    /** Those of workers that are not about to leave; sessions had better go there. */
    static List<StageOffer> staying(
            List<StageOffer> offers, SortedMap<String, WorkerPresence> presence) {
        return offers.stream()
                .filter(offer -> {
                    WorkerPresence worker = presence.get(offer.workerId());
                    return worker == null || worker.standing() != State.LEAVING;
                })
                .toList();
    }

    private static StageOffer offer(
            WorkerRecord worker, ModelRecord model, WorkerPresence here, ShardStatus shard) {
        return new StageOffer(
                worker.id(),
                here.reach() == Reach.RELAYED ? here.relayEndpoint() : worker.endpoint(),
                shard.span(),
                computeMicros(worker, model, shard),
                shard.kvCells(),
                freePositions(here, shard),
                sessions(here, shard),
                shard.queuedRows());
    }

    private static int sessions(WorkerPresence here, ShardStatus shard) {
        int own = here.sessions(shard);
        int all = here.shards().stream().mapToInt(here::sessions).sum();
        return own + APART * (all - own);
    }

    /** Of a session by itself: what others add is reckoned from their number. */
    private static long computeMicros(WorkerRecord worker, ModelRecord model, ShardStatus shard) {
        if (shard.pace().loneDecodeMicros() > 0) {
            return shard.pace().loneDecodeMicros();
        }
        long speed =
                worker.decodeBytesPerSecond() > 0
                        ? worker.decodeBytesPerSecond()
                        : UNMEASURED_BYTES_PER_SECOND;
        return (long) (1e6 * model.footprint().decodeBytes(shard.span()) / speed);
    }

    private static long freePositions(WorkerPresence here, ShardStatus shard) {
        if (shard.kvCells() <= 0) {
            return StageOffer.UNKNOWN;
        }
        long reserved = shard.kvReserved() + here.unreported(shard).positions();
        return Math.clamp(shard.kvCells() - reserved, 0, shard.kvCells());
    }
}
