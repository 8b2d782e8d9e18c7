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
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;

/**
 * Builds the planner's input from a pool snapshot. Reuses the entries of unchanged workers, which
 * makes polling a large pool and detecting changes cheap.
 */
final class PlanInputBuilder {
    /**
     * The KV positions reserved for a draft model: enough for a few conversations. The worker uses
     * more or fewer, depending on its free memory.
     */
    private static final int DRAFT_POSITIONS = 4096;

    private Map<String, CacheEntry> cache = Map.of();

    /** A cached {@link PlanWorker} and the inputs it was built from. */
    private record CacheEntry(
            WorkerRecord record,
            List<ShardStatus> shards,
            boolean reporting,
            List<HeldShard> onDisk,
            List<AssignedShard> placed,
            List<AssignedShard> failed,
            PlanWorker worker) {

        /**
         * True if the inputs are unchanged. Most are compared by identity; equal copies cause a
         * rebuild.
         */
        @SuppressWarnings("ReferenceEquality")
        boolean matches(
                WorkerRecord otherRecord,
                WorkerPresence presence,
                List<AssignedShard> otherPlaced,
                List<AssignedShard> otherFailed) {
            return record == otherRecord
                    && shards == presence.shards()
                    && reporting == presence.isReporting()
                    && onDisk == presence.onDisk()
                    && worker.diskBytes() == presence.diskBytes()
                    && worker.gpus().equals(presence.gpus())
                    && worker.traits().equals(presence.traits())
                    && placed.equals(otherPlaced)
                    && failed.equals(otherFailed);
        }
    }

    /**
     * Builds the input for this snapshot.
     *
     * @param presences the status of each worker, sorted by id
     */
    PlanInput build(
            PlacementSnapshot snapshot, List<WorkerPresence> presences, ReportHistory history) {
        PoolState state = snapshot.state();
        SortedMap<String, List<AssignedShard>> failed = history.failedShards();
        List<PlanWorker> workers = new ArrayList<>();
        List<PlanWorker> leaving = new ArrayList<>();
        Map<String, CacheEntry> nextCache = LinkedHashMap.newLinkedHashMap(state.workers().size());
        SortedMapCursor<WorkerRecord> records = new SortedMapCursor<>(state.workers());
        for (WorkerPresence presence : presences) {
            WorkerRecord worker = records.seek(presence.workerId());
            boolean isLeaving = presence.state() == State.LEAVING;
            if (worker != null && (isLeaving || isPlannable(state, presence))) {
                List<AssignedShard> failedShards = failed.getOrDefault(worker.id(), List.of());
                CacheEntry entry = entryFor(worker, state, presence, failedShards);
                nextCache.put(worker.id(), entry);
                (isLeaving ? leaving : workers).add(entry.worker());
            }
        }
        cache = nextCache;
        List<PlanModel> models =
                state.models().values().stream()
                        .sorted(
                                Comparator.comparingLong(ModelRecord::publishedAtMillis)
                                        .thenComparing(ModelRecord::id))
                        .map(model ->
                                toPlanModel(
                                        model,
                                        state,
                                        !snapshot.modelsWithoutSource().contains(model.id()),
                                        history.demand(model.id())))
                        .toList();
        return new PlanInput(
                workers,
                leaving,
                models,
                state.placement(),
                state.policy().kvPositions(),
                state.policy().minKvPositions());
    }

    /**
     * Builds or reuses an entry. A briefly disconnected worker is assumed to serve its assigned
     * shards.
     */
    private CacheEntry entryFor(
            WorkerRecord worker,
            PoolState state,
            WorkerPresence presence,
            List<AssignedShard> failed) {
        boolean reporting = presence.isReporting();
        List<AssignedShard> placed =
                reporting ? List.of() : state.placement().of(presence.workerId());
        CacheEntry cached = cache.get(worker.id());
        if (cached != null && cached.matches(worker, presence, placed, failed)) {
            return cached;
        }
        PlanWorker fresh =
                new PlanWorker(
                        worker.id(),
                        worker.memoryBytes(),
                        worker.decodeBytesPerSecond(),
                        worker.release(),
                        reporting ? servingShards(presence) : placed,
                        failed,
                        reporting,
                        presence.onDisk(),
                        presence.diskBytes(),
                        presence.gpus(),
                        presence.traits());
        PlanWorker reused =
                cached != null && cached.worker().equals(fresh) ? cached.worker() : fresh;
        return new CacheEntry(
                worker, presence.shards(), reporting, presence.onDisk(), placed, failed, reused);
    }

    /** True for a live worker, and for a briefly disconnected one that has assigned shards. */
    private static boolean isPlannable(PoolState state, WorkerPresence presence) {
        return presence.state() == State.CONNECTED
                || (presence.keepsAssignment()
                        && !state.placement().of(presence.workerId()).isEmpty());
    }

    private static List<AssignedShard> servingShards(WorkerPresence presence) {
        List<AssignedShard> serving = new ArrayList<>(1);
        for (ShardStatus shard : presence.shards()) {
            if (shard.serving()) {
                serving.add(new AssignedShard(shard.modelId(), shard.span(), shard.kvCells()));
            }
        }
        serving.sort(WorkerAllocation.SHARD_ORDER);
        return serving;
    }

    static PlanModel toPlanModel(
            ModelRecord model, PoolState state, boolean hasSource, long demand) {
        ModelRecord draft = state.models().get(model.draftModelId());
        int draftPositions = Math.min(DRAFT_POSITIONS, state.policy().kvPositions());
        return new PlanModel(
                model.id(),
                model.manifest().name(),
                model.footprint(),
                model.manifest().preferredCuts(state.cluster().level()),
                model.manifest().oldestRelease(),
                model.minStages(),
                hasSource,
                demand,
                state.contextLength(model),
                draft == null
                        ? 0
                        : draft.footprint()
                                .asDraft()
                                .memoryBytes(
                                        new Span(0, draft.manifest().blockCount()),
                                        draftPositions,
                                        KvMode.F16),
                !model.pinned(),
                model.manifest().architecture(),
                model.manifest().experts(),
                PlanModel.Absence.NONE);
    }
}
