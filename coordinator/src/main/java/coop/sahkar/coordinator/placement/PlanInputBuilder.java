package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;

/** Builds the planner's input from a pool snapshot. */
final class PlanInputBuilder {
    /**
     * The KV positions reserved for a draft model: enough for a few conversations. The worker uses
     * more or fewer, depending on its free memory.
     */
    private static final int DRAFT_POSITIONS = 4096;

    private PlanInputBuilder() {}

    /** Builds the input; the {@code barred} workers lend nothing but the shards on their disks. */
    static PlanInput build(PlacementSnapshot snapshot, Set<String> barred, ReportHistory history) {
        PoolState state = snapshot.state();
        SortedMap<String, List<AssignedShard>> failed = history.failedShards();
        List<PlanWorker> workers = new ArrayList<>();
        List<PlanWorker> leaving = new ArrayList<>();
        for (WorkerPresence presence : snapshot.presence().values()) {
            String id = presence.workerId();
            WorkerRecord worker = state.workers().get(id);
            boolean isLeaving = presence.state() == State.LEAVING;
            if (worker == null
                    || presence.traits().lendsEngine()
                    || !(isLeaving || isPlannable(state, presence))) {
                continue;
            }
            boolean lends = isLeaving || !barred.contains(id);
            // A briefly disconnected worker is assumed to serve its assigned shards.
            List<AssignedShard> serving =
                    presence.isReporting() ? servingShards(presence) : state.placement().of(id);
            List<PlanWorker> list = isLeaving ? leaving : workers;
            list.add(
                    new PlanWorker(
                            id,
                            lends ? worker.memoryBytes() : 0,
                            worker.decodeBytesPerSecond(),
                            worker.release(),
                            lends ? serving : List.of(),
                            failed.getOrDefault(id, List.of()),
                            presence.isReporting() || !lends,
                            presence.onDisk(),
                            presence.diskBytes(),
                            lends ? presence.gpus() : GpuMemory.NONE,
                            presence.traits(),
                            Collections.emptySortedMap()));
        }
        List<ModelRecord> records = new ArrayList<>(state.models().values());
        records.removeIf(model -> !model.manifest().hasWeights());
        records.sort(Comparator.comparingLong(ModelRecord::publishedAtMillis));
        List<PlanModel> models = new ArrayList<>();
        for (ModelRecord model : records) {
            boolean hasSource = !snapshot.modelsWithoutSource().contains(model.id());
            models.add(toPlanModel(model, state, hasSource, history.meter(model.id())));
        }
        return new PlanInput(
                workers,
                leaving,
                models,
                // Without its generation, which guests' shards change too.
                new Placement(0, 0, state.placement().assignments()),
                state.policy().kvPositions(),
                state.policy().minKvPositions());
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
            ModelRecord model, PoolState state, boolean hasSource, WorkloadMeter meter) {
        ModelRecord draft = DraftChoice.of(state, model).orElse(null);
        int draftPositions = Math.min(DRAFT_POSITIONS, state.policy().kvPositions());
        return new PlanModel(
                model.id(),
                model.manifest().name(),
                model.footprint(),
                model.manifest().preferredCuts(state.cluster().level()),
                model.manifest().oldestRelease(),
                model.minStages(),
                hasSource,
                meter.demand(),
                state.contextLength(model),
                draft == null
                        ? 0
                        : draft.footprint()
                                .asDraft()
                                .memoryBytes(
                                        new Span(0, draft.manifest().blockCount()),
                                        draftPositions,
                                        KvMode.F16),
                draft != null || DraftChoice.toAdd(state, model).isPresent(),
                !model.pinned(),
                model.manifest().architecture(),
                model.manifest().experts(),
                PlanModel.Absence.NONE,
                meter.workload());
    }
}
