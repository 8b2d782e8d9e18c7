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
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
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

/** Builds status snapshots for users from the replicated state and the workers' reports. */
public final class PoolStatusView {
    /** Omits the cause, which names workers: model lists are shown to visitors. */
    private static final String FAILING =
            "The model failed on every route tried; 'sahkar status' shows the cause.";

    private final String coordinatorId;
    private final String softwareVersion;
    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LatencyTable latencies;
    private final RepairLog repairs;
    private final AuditCounts audits;
    private final ModelFaults modelFaults;
    private final Function<String, String> shortfalls;
    private final ContextLimits sessionCapacity = new ContextLimits();
    private final ToLongFunction<String> relayedBytes;
    private volatile IntSupplier running = () -> 0;
    private volatile IntSupplier waiting = () -> 0;

    /**
     * Creates the view.
     *
     * @param softwareVersion this release's version
     * @param shortfalls why a model, by id, cannot be fully placed; empty if it can
     * @param relayedBytes the bytes relayed by this coordinator to and from a worker, by id
     */
    public PoolStatusView(
            String coordinatorId,
            String softwareVersion,
            ReplicatedLog log,
            Liveness liveness,
            LatencyTable latencies,
            RepairLog repairs,
            AuditCounts audits,
            ModelFaults modelFaults,
            Function<String, String> shortfalls,
            ToLongFunction<String> relayedBytes) {
        this.coordinatorId = coordinatorId;
        this.softwareVersion = softwareVersion;
        this.log = log;
        this.liveness = liveness;
        this.latencies = latencies;
        this.repairs = repairs;
        this.audits = audits;
        this.modelFaults = modelFaults;
        this.shortfalls = shortfalls;
        this.relayedBytes = relayedBytes;
    }

    /**
     * Sets the suppliers for the numbers of running generations and queued requests on this
     * coordinator.
     */
    public void setLoadGauges(IntSupplier runningGauge, IntSupplier waitingGauge) {
        running = runningGauge;
        waiting = waitingGauge;
    }

    /** Returns the status of the whole pool. */
    public PoolStatus status() {
        PoolState state = log.state();
        SortedMap<String, WorkerPresence> presence = liveness.snapshot();
        PoolStatus.Builder status =
                PoolStatus.newBuilder()
                        .setCoordinatorId(coordinatorId)
                        .setLeaderId(log.leaderId())
                        .setGeneration(state.placement().generation())
                        .setRunning(running.getAsInt())
                        .setWaiting(waiting.getAsInt())
                        .setRepairs(RepairsAdapter.toWire(repairs.view()))
                        .setAudits(auditsStatus())
                        .setSoftware(softwareVersion);
        AssignmentBuilder assignments = new AssignmentBuilder(state, presence);
        for (WorkerRecord worker : state.workers().values()) {
            status.addWorkers(workerStatus(state, presence, assignments, worker));
        }
        Map<String, Long> memory = PlacedMemory.byModel(state);
        for (ModelRecord model : state.models().values()) {
            status.addModels(
                    coverage(model, readiness(state, presence, model)).toBuilder()
                            .setMemoryBytes(memory.getOrDefault(model.id(), 0L)));
        }
        return status.build();
    }

    private AuditsStatus auditsStatus() {
        return AuditsStatus.newBuilder()
                .setAgreed(audits.agreed())
                .setOutvoted(audits.outvoted())
                .setOpen(audits.inconclusive())
                .setLastOpen(audits.lastInconclusiveReason())
                .build();
    }

    /** Lists all models, ordered by id. */
    public List<ModelStatus> models() {
        PoolState state = log.state();
        SortedMap<String, WorkerPresence> presence = liveness.snapshot();
        return state.models().values().stream()
                .map(m ->
                        modelStatus(
                                m,
                                readiness(state, presence, m),
                                sessionCapacity.maxTokens(state, m)))
                .toList();
    }

    /**
     * Returns whether workers assigned to a model are expected to reconnect to this coordinator
     * shortly.
     */
    public boolean awaitsWorkers(String model) {
        PoolState state = log.state();
        Set<String> ids = new TreeSet<>();
        state.modelsNamed(model).forEach(record -> ids.add(record.id()));
        return state.placement().assignments().entrySet().stream()
                .filter(assignment ->
                        assignment.getValue().stream().anyMatch(s -> ids.contains(s.modelId())))
                .anyMatch(assignment -> liveness.of(assignment.getKey()).state() == State.AWAITED);
    }

    /** Returns the maximum number of tokens in a session with a model; 0 if unknown. */
    public int contextLength(String idOrName) {
        PoolState state = log.state();
        List<ModelRecord> found = state.modelsNamed(idOrName);
        return found.size() == 1 ? sessionCapacity.maxTokens(state, found.getFirst()) : 0;
    }

    private Readiness readiness(
            PoolState state, SortedMap<String, WorkerPresence> presence, ModelRecord model) {
        return Readiness.of(state, model, presence, shortfalls.apply(model.id()));
    }

    private WorkerStatus workerStatus(
            PoolState state,
            SortedMap<String, WorkerPresence> presence,
            AssignmentBuilder assignments,
            WorkerRecord worker) {
        WorkerStatus.Builder status =
                WorkerStatus.newBuilder()
                        .setHello(WorkerAdapter.hello(worker))
                        .addAllAssigned(assignments.shards(worker.id()))
                        .setRelayedBytes(relayedBytes.applyAsLong(worker.id()));
        state.verifiedOwner(worker.id())
                .ifPresent(
                        owner -> status.setOwnerVerified(true).getHelloBuilder().setOwner(owner));
        Exclusion exclusion = state.members().excluded().get(worker.id());
        if (exclusion != null) {
            status.setExcluded(exclusion.reason());
        }
        WorkerPresence live = presence.get(worker.id());
        if (live != null) {
            boolean hasReported = live.lastHeardMillis() > 0;
            boolean present = live.state() == State.CONNECTED;
            status.setPresent(present)
                    .setLeaving(live.state() == State.LEAVING)
                    .setReach(
                            live.isReporting()
                                    ? WorkerAdapter.reach(live.reach())
                                    : ReachState.REACH_STATE_UNSPECIFIED)
                    .setAttachments(
                            liveness.leases()
                                    .attachCountLastHour(worker.id(), liveness.clockMillis()))
                    .setCardBytes(live.gpus().bytes())
                    .setSilentMillis(
                            hasReported ? liveness.clockMillis() - live.lastHeardMillis() : 0)
                    .addAllLatencies(
                            LatencyAdapter.of(latencies, worker.id(), liveness.clockMillis()))
                    .addAllShards(live.shards().stream().map(WorkerAdapter::report).toList());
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

    /** A model is ready if it has a complete route and no fault. */
    private ModelStatus modelStatus(ModelRecord model, Readiness readiness, int contextLength) {
        boolean failing = readiness.ready() && !modelFaults.cause(model.id()).isEmpty();
        ModelManifest manifest = model.manifest();
        return ModelStatus.newBuilder()
                .setModelId(model.id())
                .setName(manifest.name())
                .setArchitecture(manifest.architecture())
                .setQuantization(manifest.quantization())
                .setFileBytes(manifest.fileBytes())
                .setBlockCount(manifest.blockCount())
                .setContextLength(contextLength)
                .setReady(readiness.ready() && !failing)
                .setHolders(readiness.holders())
                .addAllMissing(readiness.missing().stream().map(Wire::toWire).toList())
                .setExplanation(failing ? FAILING : readiness.explanation())
                .setPublishedAtMillis(model.publishedAtMillis())
                .addAllSources(model.sources())
                .setGoneAtMillis(model.withdrawnAtMillis())
                .setDraftModel(model.draftModelId())
                .setEncoder(ModelTask.of(manifest) != ModelTask.GENERATION)
                .build();
    }
}
