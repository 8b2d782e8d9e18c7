package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.audit.ModelFaults;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.ContextLimits;
import coop.sahkar.coordinator.placement.PlacedMemory;
import coop.sahkar.coordinator.routing.Readiness;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.ToLongFunction;

/** One look at everything: what is replicated and what workers report, for people. */
public final class PoolStatusView {
    private final String coordinatorId;
    private final String software;
    private final ReplicatedLog log;
    private final Liveness attendance;
    private final LatencyTable latencies;
    private final RepairLog repairs;
    private final AuditCounts audits;
    private final ModelFaults modelFaults;
    private final Function<String, String> shortfalls;
    private final ContextLimits room = new ContextLimits();
    private final ToLongFunction<String> relayedBytes;
    private volatile IntSupplier running = () -> 0;
    private volatile IntSupplier waiting = () -> 0;

    /**
     * @param software version of this release
     * @param shortfalls why a model, by id, cannot be placed whole; empty when it can
     * @param relayedBytes what passed through this coordinator to and from a worker, by id
     */
    public PoolStatusView(
            String coordinatorId,
            String software,
            ReplicatedLog log,
            Liveness attendance,
            LatencyTable latencies,
            RepairLog repairs,
            AuditCounts audits,
            ModelFaults modelFaults,
            Function<String, String> shortfalls,
            ToLongFunction<String> relayedBytes) {
        this.coordinatorId = coordinatorId;
        this.software = software;
        this.log = log;
        this.attendance = attendance;
        this.latencies = latencies;
        this.repairs = repairs;
        this.audits = audits;
        this.modelFaults = modelFaults;
        this.shortfalls = shortfalls;
        this.relayedBytes = relayedBytes;
    }

    /** Where to read how many generations run here, and how many requests wait for room. */
    public void count(IntSupplier runningNow, IntSupplier waitingNow) {
        running = runningNow;
        waiting = waitingNow;
    }

    /** The whole pool. */
    public PoolStatus status() {
        PoolState state = log.state();
        SortedMap<String, WorkerPresence> presence = attendance.now();
        PoolStatus.Builder status =
                PoolStatus.newBuilder()
                        .setCoordinatorId(coordinatorId)
                        .setLeaderId(log.leaderId())
                        .setGeneration(state.placement().generation())
                        .setRunning(running.getAsInt())
                        .setWaiting(waiting.getAsInt())
                        .setRepairs(RepairsAdapter.write(repairs.view()))
                        .setAudits(audits())
                        .setSoftware(software);
        AssignmentBuilder assignments = new AssignmentBuilder(state, presence);
        for (WorkerRecord worker : state.workers().values()) {
            status.addWorkers(worker(state, presence, assignments, worker));
        }
        Map<String, Long> memory = PlacedMemory.byModel(state);
        for (ModelRecord model : state.models().values()) {
            status.addModels(
                    coverage(model, readiness(state, presence, model)).toBuilder()
                            .setMemoryBytes(memory.getOrDefault(model.id(), 0L)));
        }
        return status.build();
    }

    private AuditsStatus audits() {
        return AuditsStatus.newBuilder()
                .setAgreed(audits.agreed())
                .setOutvoted(audits.outvoted())
                .setOpen(audits.open())
                .setLastOpen(audits.lastOpen())
                .build();
    }

    /** Every model, by id. */
    public List<ModelStatus> models() {
        PoolState state = log.state();
        SortedMap<String, WorkerPresence> presence = attendance.now();
        return state.models().values().stream()
                .map(m -> model(m, readiness(state, presence, m), room.most(state, m)))
                .toList();
    }

    /** Whether workers that should serve a model may come back to this coordinator any moment. */
    public boolean awaitsWorkers(String model) {
        PoolState state = log.state();
        Set<String> ids = new TreeSet<>();
        state.modelsNamed(model).forEach(known -> ids.add(known.id()));
        return state.placement().assignments().entrySet().stream()
                .filter(of -> of.getValue().stream().anyMatch(s -> ids.contains(s.modelId())))
                .anyMatch(of -> attendance.of(of.getKey()).standing() == State.AWAITED);
    }

    /** Most tokens of a session with a model; 0 when that is not known. */
    public int contextLength(String idOrName) {
        PoolState state = log.state();
        List<ModelRecord> found = state.modelsNamed(idOrName);
        return found.size() == 1 ? room.most(state, found.getFirst()) : 0;
    }

    private Readiness readiness(
            PoolState state, SortedMap<String, WorkerPresence> presence, ModelRecord model) {
        return Readiness.of(state, model, presence, shortfalls.apply(model.id()));
    }

    private WorkerStatus worker(
            PoolState state,
            SortedMap<String, WorkerPresence> presence,
            AssignmentBuilder assignments,
            WorkerRecord worker) {
        WorkerStatus.Builder status =
                WorkerStatus.newBuilder()
                        .setHello(WorkerAdapter.hello(worker))
                        .addAllAssigned(assignments.shards(worker.id()))
                        .setRelayedBytes(relayedBytes.applyAsLong(worker.id()));
        Exclusion exclusion = state.members().excluded().get(worker.id());
        if (exclusion != null) {
            status.setExcluded(exclusion.reason());
        }
        WorkerPresence here = presence.get(worker.id());
        if (here != null) {
            boolean heard = here.lastHeardMillis() > 0;
            boolean present = here.standing() == State.HERE;
            status.setPresent(present)
                    .setLeaving(here.standing() == State.LEAVING)
                    .setReach(
                            here.reports()
                                    ? WorkerAdapter.reach(here.reach())
                                    : ReachState.REACH_STATE_UNSPECIFIED)
                    .setAttachments(
                            attendance.leases().attachments(worker.id(), attendance.clockMillis()))
                    .setCardBytes(here.cards().bytes())
                    .setSilentMillis(heard ? attendance.clockMillis() - here.lastHeardMillis() : 0)
                    .addAllLatencies(
                            LatencyAdapter.of(latencies, worker.id(), attendance.clockMillis()))
                    .addAllShards(here.shards().stream().map(WorkerAdapter::report).toList());
        }
        return status.build();
    }

    private ModelCoverage coverage(ModelRecord model, Readiness readiness) {
        return ModelCoverage.newBuilder()
                .setModelId(model.id())
                .setBlockCount(model.manifest().blockCount())
                .addAllMissing(readiness.missing().stream().map(Wire::toWire).toList())
                .setExplanation(readiness.explanation())
                .setFault(modelFaults.cause(model.id()))
                .build();
    }

    private static ModelStatus model(ModelRecord model, Readiness readiness, int contextLength) {
        ModelManifest manifest = model.manifest();
        return ModelStatus.newBuilder()
                .setModelId(model.id())
                .setName(manifest.name())
                .setArchitecture(manifest.architecture())
                .setQuantization(manifest.quantization())
                .setFileBytes(manifest.fileBytes())
                .setBlockCount(manifest.blockCount())
                .setContextLength(contextLength)
                .setReady(readiness.ready())
                .setHolders(readiness.holders())
                .addAllMissing(readiness.missing().stream().map(Wire::toWire).toList())
                .setExplanation(readiness.explanation())
                .setPublishedAtMillis(model.publishedAtMillis())
                .addAllSources(model.sources())
                .setGoneAtMillis(model.goneAtMillis())
                .setDraftModel(model.draftModelId())
                .build();
    }
}
