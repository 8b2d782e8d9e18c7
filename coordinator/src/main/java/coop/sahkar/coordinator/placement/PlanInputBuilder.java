package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;

/**
 * Makes the planner's view of the pool. What was made of a worker of which nothing has changed is
 * used again, so that looking at a large pool costs little, and telling whether it has changed
 * less.
 */
final class PlanInputBuilder {
    /**
     * Positions for which a draft model is given room: those of a few conversations. Where there is
     * more room it takes more, where there is less it does with less.
     */
    private static final int DRAFT_POSITIONS = 4096;

    private Map<String, CacheEntry> made = Map.of();

    /** What was made of a worker, and of what. */
    private record CacheEntry(
            WorkerRecord record,
            List<ShardStatus> shards,
            boolean reports,
            boolean severalStages,
            List<HeldShard> held,
            List<AssignedShard> placed,
            List<AssignedShard> failed,
            PlanWorker worker) {

        /** Whether it was made of the very same; what is only equal is made again. */
        @SuppressWarnings("ReferenceEquality")
        boolean of(
                WorkerRecord otherRecord,
                WorkerPresence presence,
                List<AssignedShard> otherPlaced,
                List<AssignedShard> otherFailed) {
            return record == otherRecord
                    && shards == presence.shards()
                    && reports == presence.reports()
                    && severalStages == presence.severalStages()
                    && held == presence.held()
                    && worker.diskBytes() == presence.diskBytes()
                    && worker.cards().equals(presence.cards())
                    && placed.equals(otherPlaced)
                    && failed.equals(otherFailed);
        }
    }

    /**
     * The view at this moment.
     *
     * @param presences how the workers fare, by id
     */
    PlanInput of(PlacementSnapshot sight, List<WorkerPresence> presences, ReportHistory recent) {
        PoolState state = sight.state();
        SortedMap<String, List<AssignedShard>> failed = recent.failed();
        List<PlanWorker> workers = new ArrayList<>();
        List<PlanWorker> leaving = new ArrayList<>();
        Map<String, CacheEntry> making = LinkedHashMap.newLinkedHashMap(state.workers().size());
        SortedMapCursor<WorkerRecord> records = new SortedMapCursor<>(state.workers());
        for (WorkerPresence presence : presences) {
            WorkerRecord worker = records.of(presence.workerId());
            boolean leaves = presence.standing() == State.LEAVING;
            if (worker != null && (leaves || counts(state, presence))) {
                List<AssignedShard> fault = failed.getOrDefault(worker.id(), List.of());
                CacheEntry one = made(worker, state, presence, fault);
                making.put(worker.id(), one);
                (leaves ? leaving : workers).add(one.worker());
            }
        }
        made = making;
        List<PlanModel> models =
                state.models().values().stream()
                        .sorted(
                                Comparator.comparingLong(ModelRecord::publishedAtMillis)
                                        .thenComparing(ModelRecord::id))
                        .map(model -> model(model, sight, recent))
                        .toList();
        return new PlanInput(
                workers,
                leaving,
                models,
                state.placement(),
                state.policy().kvPositions(),
                state.policy().minKvPositions());
    }

    /** What one that may be back in a moment serves is taken to be what it should. */
    private CacheEntry made(
            WorkerRecord worker,
            PoolState state,
            WorkerPresence presence,
            List<AssignedShard> failed) {
        boolean reports = presence.reports();
        List<AssignedShard> placed =
                reports ? List.of() : state.placement().of(presence.workerId());
        CacheEntry before = made.get(worker.id());
        if (before != null && before.of(worker, presence, placed, failed)) {
            return before;
        }
        PlanWorker fresh =
                new PlanWorker(
                        worker.id(),
                        worker.memoryBytes(),
                        worker.decodeBytesPerSecond(),
                        worker.release(),
                        reports ? serving(presence) : placed,
                        failed,
                        reports,
                        presence.severalStages(),
                        presence.held(),
                        presence.diskBytes(),
                        presence.cards());
        PlanWorker same = before != null && before.worker().equals(fresh) ? before.worker() : fresh;
        return new CacheEntry(
                worker,
                presence.shards(),
                reports,
                presence.severalStages(),
                presence.held(),
                placed,
                failed,
                same);
    }

    /** One that is not here now but may be back in a moment counts for what it had. */
    private static boolean counts(PoolState state, WorkerPresence presence) {
        return presence.standing() == State.HERE
                || (presence.keepsItsPlace()
                        && !state.placement().of(presence.workerId()).isEmpty());
    }

    private static List<AssignedShard> serving(WorkerPresence presence) {
        List<AssignedShard> serving = new ArrayList<>(1);
        for (ShardStatus shard : presence.shards()) {
            if (shard.serving()) {
                serving.add(new AssignedShard(shard.modelId(), shard.span(), shard.kvCells()));
            }
        }
        serving.sort(WorkerAllocation.SHARDS);
        return serving;
    }

    private static PlanModel model(
            ModelRecord model, PlacementSnapshot sight, ReportHistory recent) {
        PoolState state = sight.state();
        ModelRecord draft = state.models().get(model.draftModelId());
        int draftPositions = Math.min(DRAFT_POSITIONS, state.policy().kvPositions());
        return new PlanModel(
                model.id(),
                model.manifest().name(),
                model.footprint(),
                model.manifest().cuts(),
                model.manifest().oldestRelease(),
                model.minStages(),
                !sight.unsourced().contains(model.id()),
                recent.demand(model.id()),
                state.contextLength(model),
                draft == null
                        ? 0
                        : draft.footprint()
                                .memoryBytes(
                                        new Span(0, draft.manifest().blockCount()),
                                        draftPositions));
    }
}
