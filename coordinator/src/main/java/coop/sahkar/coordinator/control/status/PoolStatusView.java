package coop.sahkar.coordinator.control.status;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.audit.ModelFaults;
import coop.sahkar.coordinator.control.CoordinatorFeatures;
import coop.sahkar.coordinator.control.assignment.AssignmentBuilder;
import coop.sahkar.coordinator.control.assignment.CheckAdapter;
import coop.sahkar.coordinator.control.assignment.LatencyAdapter;
import coop.sahkar.coordinator.control.assignment.ModelHolders;
import coop.sahkar.coordinator.control.assignment.WorkerAdapter;
import coop.sahkar.coordinator.control.workers.LoadTestResults;
import coop.sahkar.coordinator.liveness.DonorStatus;
import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ModelReasoning;
import coop.sahkar.coordinator.liveness.ScanCache;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.placement.ContextLimits;
import coop.sahkar.coordinator.placement.Move;
import coop.sahkar.coordinator.placement.PlacedMemory;
import coop.sahkar.coordinator.placement.Target;
import coop.sahkar.coordinator.placement.Target.ShortContext;
import coop.sahkar.coordinator.relay.RelayBudget;
import coop.sahkar.coordinator.relay.RelayManager;
import coop.sahkar.coordinator.routing.AllowedWorkers;
import coop.sahkar.coordinator.routing.Availability;
import coop.sahkar.coordinator.routing.PlanOutcome;
import coop.sahkar.coordinator.routing.Readiness;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Restore;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.model.capacity.ModelSize;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.ModelCopy;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PeerDescription;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.RecordStatus;
import coop.sahkar.proto.v1.RelayUsage;
import coop.sahkar.proto.v1.RestoreStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Builds status snapshots for users from the replicated state and the workers' reports. In a large
 * pool, they may be one scan interval old; see {@link ScanCache}.
 */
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
    private final PlanOutcome plan;
    private final Supplier<Target> target;
    private final Supplier<Map<String, Move>> moves;
    private final LongSupplier unixMillis;
    private final Map<String, ModelFacts> facts = new ConcurrentHashMap<>();
    private volatile Function<String, Optional<ModelCopy>> copies = _ -> Optional.empty();
    private final LoadTestResults loadTests;
    private final ScanCache<String, PoolStatus> statuses;
    private final ScanCache<String, Long> presentCounts;
    private final ScanCache<String, Boolean> shardFailures;
    private final ScanCache<String, List<ModelStatus>> modelLists;
    private final ScanCache<String, ModelDefaultsStatus> modelDefaults;
    private final ContextLimits sessionCapacity = new ContextLimits();
    private final RelayManager relay;
    private volatile IntSupplier running = () -> 0;
    private volatile IntSupplier waiting = () -> 0;
    private volatile Supplier<List<PeerDescription>> peers = List::of;

    /** Null unless this is a home pool. */
    private volatile @Nullable String homeWorker;

    /**
     * Creates the view.
     *
     * @param softwareVersion this release's version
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
            LoadTestResults loadTests,
            PlanOutcome plan,
            Supplier<Target> target,
            Supplier<Map<String, Move>> moves,
            LongSupplier unixMillis,
            RelayManager relay) {
        this.coordinatorId = coordinatorId;
        this.softwareVersion = softwareVersion;
        this.log = log;
        this.liveness = liveness;
        this.latencies = latencies;
        this.repairs = repairs;
        this.audits = audits;
        this.modelFaults = modelFaults;
        this.loadTests = loadTests;
        this.plan = plan;
        this.target = target;
        this.moves = moves;
        this.unixMillis = unixMillis;
        this.relay = relay;
        this.statuses = new ScanCache<>(liveness);
        this.presentCounts = new ScanCache<>(liveness);
        this.shardFailures = new ScanCache<>(liveness);
        this.modelLists = new ScanCache<>(liveness);
        this.modelDefaults = new ScanCache<>(liveness);
    }

    /**
     * Sets the suppliers for the numbers of running generations and queued requests on this
     * coordinator.
     */
    public void setLoadGauges(IntSupplier runningGauge, IntSupplier waitingGauge) {
        running = runningGauge;
        waiting = waitingGauge;
    }

    /** Sets the source of the state of this coordinator's copy of a model, by id. */
    public void setCopies(Function<String, Optional<ModelCopy>> source) {
        copies = source;
    }

    /** Marks the pool as a home pool, whose own PC has this worker. */
    public void setHome(String workerId) {
        homeWorker = workerId;
    }

    /** Returns the status of the whole pool. */
    public PoolStatus status() {
        return statuses.get(log.leaderId(), this::scanStatus);
    }

    public PoolHealth health() {
        long present =
                presentCounts.get(
                        "",
                        () ->
                                liveness.snapshot().values().stream()
                                        .filter(worker -> worker.state() == State.CONNECTED)
                                        .count());
        return new PoolHealth(
                coordinatorId, log.leaderId(), log.state().placement().generation(), present);
    }

    /**
     * True if every model is unavailable, and one of them through a failure. A pool that only lacks
     * workers does not count, since they must be able to reach it through a load balancer.
     */
    public boolean isGenerationBroken() {
        List<ModelStatus> all = models();
        return !all.isEmpty()
                && all.stream()
                        .allMatch(model -> model.getState() == ModelState.MODEL_STATE_UNAVAILABLE)
                && (all.stream().anyMatch(model -> model.getExplanation().equals(FAILING))
                        || shardFailures.get("", this::hasAMembersShardFailed));
    }

    private boolean hasAMembersShardFailed() {
        WorkerStandings standings = liveness.standings(log.state());
        return liveness.snapshot().values().stream()
                .filter(worker ->
                        worker.state() == State.CONNECTED
                                && !standings.isStranger(worker.workerId()))
                .flatMap(worker -> worker.shards().stream())
                .anyMatch(shard -> shard.phase() == ShardStatus.Phase.FAILED);
    }

    private PoolStatus scanStatus() {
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
                        .setAudits(leadersAudits())
                        .addAllAliases(state.accounts().access().models().aliases().keySet())
                        .setSoftware(softwareVersion);
        status.setRecord(recordStatus(state)).setRelay(relayUsage(relay.budget()));
        status.setLockdown(state.accounts().moderation().lockdown().reason());
        status.addAllCoordinators(CoordinatorFeatures.statuses(state.cluster()));
        String host = homeWorker;
        if (host != null) {
            status.setHome(true).setDefaultModel(latestModel(state));
        }
        if (!state.cluster().restore().equals(Restore.NONE)) {
            status.setRestore(toWire(state.cluster().restore()));
        }
        AssignmentBuilder assignments = new AssignmentBuilder(state, presence);
        for (WorkerRecord worker : state.workers().values()) {
            status.addWorkers(workerStatus(state, presence, assignments, worker));
        }
        Map<String, Long> memory = PlacedMemory.byModel(state);
        ModelHolders holders = new ModelHolders(state, presence.values());
        long maxLentBytes =
                status.getWorkersList().stream()
                        .filter(WorkerStatus::getPresent)
                        .mapToLong(PoolCapacity::lentBytes)
                        .max()
                        .orElse(0);
        facts.keySet().retainAll(state.models().keySet());
        for (ModelRecord model : state.models().values()) {
            ModelCoverage.Builder coverage =
                    coverage(state, model, availability(state, presence, model));
            CheckAdapter.addCoverage(
                    coverage,
                    liveness.checks(),
                    holders.of(model.id()).stream().map(WorkerPresence::withoutEngines).toList());
            new LayoutBuilder(
                            state, model, holders.of(model.id()), target.get().primary(model.id()))
                    .build(
                            coverage.getNeededBytes() <= maxLentBytes,
                            Optional.ofNullable(host).filter(id -> state.workers().containsKey(id)))
                    .filter(_ -> coverage.getMissingCount() == 0)
                    .ifPresent(coverage::setLayout);
            status.addModels(
                    coverage.setDefaults(defaults(state, model))
                            .setDraftOnly(model.isDraftOnly())
                            .setOnDisks(holders.isOnDisks(model.id()))
                            .setMemoryBytes(memory.getOrDefault(model.id(), 0L)));
        }
        return status.build();
    }

    /**
     * Returns the name of the chat model that was used or added last, preferably one that has run.
     */
    private String latestModel(PoolState state) {
        Set<String> drafts = draftModels(state);
        return state.models().values().stream()
                .filter(model ->
                        model.phase().hasName()
                                && !model.isWithdrawn(unixMillis.getAsLong())
                                && !drafts.contains(model.id()))
                .filter(model -> ModelTask.of(model.manifest()) == ModelTask.GENERATION)
                .max(
                        Comparator.comparing((ModelRecord model) -> !model.phase().isIncomplete())
                                .thenComparingLong(model -> model.usage().usedAtMillis()))
                .map(model -> model.manifest().name())
                .orElse("");
    }

    /** Returns the ids of the models that draft for others. */
    private Set<String> draftModels(PoolState state) {
        return state.models().values().stream()
                .map(model -> model.isDraftOnly() ? model.id() : draftModel(state, model))
                .collect(Collectors.toSet());
    }

    /** Returns the id of the draft model that an operator has set, or that a head runs. */
    private String draftModel(PoolState state, ModelRecord model) {
        return DraftChoice.of(state, model)
                .map(ModelRecord::id)
                .filter(id ->
                        !DraftChoice.isAutomatic(state, model)
                                || liveness.holders(model.id()).values().stream()
                                        .flatMap(worker -> worker.shards().stream())
                                        .anyMatch(shard ->
                                                shard.modelId().equals(model.id())
                                                        && shard.draft().modelId().equals(id)))
                .orElse("");
    }

    private static RelayUsage.Builder relayUsage(RelayBudget budget) {
        return RelayUsage.newBuilder()
                .setTokenBytes(budget.used(RelayBudget.Kind.TOKENS))
                .setRequestBytes(budget.used(RelayBudget.Kind.REQUESTS))
                .setDownloadBytes(budget.used(RelayBudget.Kind.DOWNLOADS))
                .setBudgetBytes(budget.monthlyBytes())
                .setRefusesDownloads(budget.refusal(RelayBudget.Kind.DOWNLOADS).isPresent())
                .setRefusesTokens(budget.refusal(RelayBudget.Kind.TOKENS).isPresent());
    }

    private RecordStatus recordStatus(PoolState state) {
        MerkleLog record = state.governance().record();
        return RecordStatus.newBuilder()
                .setEntries(record.size())
                .setBytes(record.bytes())
                .setSegments(record.segments().size())
                .setMissingSegments(log.segments().missing(record).size())
                .setNearlyFull(RecordRules.isNearlyFull(state))
                .build();
    }

    public static RestoreStatus toWire(Restore restore) {
        return RestoreStatus.newBuilder()
                .setBackupAtMillis(restore.backupAtMillis())
                .setEstimated(restore.estimated())
                .setRestoredAtMillis(restore.restoredAtMillis())
                .build();
    }

    void setPeers(Supplier<List<PeerDescription>> source) {
        peers = source;
    }

    /** Returns the figures that only this coordinator has. */
    PeerDescription.Builder counters() {
        return PeerDescription.newBuilder()
                .setRunning(running.getAsInt())
                .setWaiting(waiting.getAsInt())
                .setAudits(auditsStatus());
    }

    private AuditsStatus leadersAudits() {
        return peers.get().stream()
                .filter(peer -> peer.getCoordinatorId().equals(log.leaderId()))
                .map(PeerDescription::getAudits)
                .findFirst()
                .orElseGet(this::auditsStatus);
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
        return modelLists.get(log.leaderId(), this::scanModels);
    }

    /** Clients take the first model by default, so draft models come last. */
    private List<ModelStatus> scanModels() {
        PoolState state = log.state();
        SortedMap<String, WorkerPresence> presence = liveness.snapshot();
        Set<String> drafts = draftModels(state);
        return state.models().values().stream()
                .filter(m -> !m.isDraftOnly())
                .sorted(Comparator.comparing(m -> drafts.contains(m.id())))
                .map(m -> modelStatus(state, m, availability(state, presence, m)))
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
        return found.size() == 1 ? contextLength(state, found.getFirst()) : 0;
    }

    private int contextLength(PoolState state, ModelRecord model) {
        Collection<WorkerPresence> holders = liveness.holders(model.id()).values();
        List<ShardStatus> engines =
                holders.stream().flatMap(worker -> worker.engine(model.id()).stream()).toList();
        if (!engines.isEmpty() && engines.size() == holders.size()) {
            int longest = engines.stream().mapToInt(ShardStatus::kvCells).max().orElseThrow();
            return Math.min(longest, state.contextLength(model));
        }
        int planned = sessionCapacity.maxTokens(state, model, target.get().shortContexts());
        return loadTests
                .of(state, liveness.standings(state), model.id())
                .filter(test -> test.getWithheldCells() > 0)
                .map(test -> Math.min(planned, test.getKvCells()))
                .orElse(planned);
    }

    private long neededBytes(PoolState state, ModelRecord model) {
        return model.manifest().hasWeights()
                ? ModelSize.bytes(
                        model.footprint(), facts(model).cuts(), contextLength(state, model))
                : 0;
    }

    private Availability availability(
            PoolState state, SortedMap<String, WorkerPresence> presence, ModelRecord model) {
        return Availability.of(state, model, presence, plan, unixMillis.getAsLong());
    }

    private ModelFacts facts(ModelRecord model) {
        return facts.computeIfAbsent(model.id(), _ -> ModelFacts.of(model));
    }

    /** Returns a model's request defaults; none if the id is unknown. */
    public ModelDefaultsStatus defaults(String modelId) {
        PoolState state = log.state();
        ModelRecord model = state.models().get(modelId);
        return model == null
                ? ModelDefaultsStatus.getDefaultInstance()
                : modelDefaults.get(modelId, () -> defaults(state, model));
    }

    private ModelDefaultsStatus defaults(PoolState state, ModelRecord model) {
        return DefaultsView.of(model, settings(state, model), facts(model).card());
    }

    /** A model's stored settings, and those that the leader is about to store. */
    private Map<String, String> settings(PoolState state, ModelRecord model) {
        Map<String, String> settings = ModelDefaults.pairs(model.defaults());
        settings.putAll(
                ModelReasoning.changes(
                        model, liveness.holders(model.id()).values(), liveness.standings(state)));
        return settings;
    }

    private boolean isFailing(ModelRecord model, Availability availability) {
        return availability.readiness().ready() && !modelFaults.cause(model.id()).isEmpty();
    }

    private ModelState state(ModelRecord model, Availability availability) {
        return isFailing(model, availability)
                ? ModelState.MODEL_STATE_UNAVAILABLE
                : availability.state();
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
                        .setRelayedBytes(relay.relayedBytes(worker.id()));
        state.verifiedOwner(worker.id())
                .ifPresent(
                        owner -> status.setOwnerVerified(true).getHelloBuilder().setOwner(owner));
        addStanding(status, state, presence.get(worker.id()), worker.id());
        DonorStatus donor = liveness.leases().donor(worker.id());
        WorkerPresence live = presence.get(worker.id());
        ModelFilter models = live == null ? ModelFilter.ALL : live.traits().models();
        status.setTerms(
                        DonorTerms.newBuilder()
                                .addAllAllowedModels(models.allowed())
                                .addAllRefusedModels(models.refused())
                                .setOpenHours(donor.openHours())
                                .setUnloadIdleSeconds(donor.unloadIdleSeconds()))
                .setPaused(donor.paused())
                .setShortOfMemory(donor.shortOfMemory())
                .putAllStoredBytes(donor.storedBytes())
                .setDropsLargePackets(donor.dropsLargePackets())
                .setResumesAtMillis(donor.resumesAtMillis());
        if (live != null) {
            boolean hasReported = live.lastHeardMillis() > 0;
            boolean present = live.state() == State.CONNECTED;
            status.setPresent(present)
                    .setUnsteady(!live.traits().isSteady())
                    .setLeaving(live.state() == State.LEAVING)
                    .setReach(
                            live.isReporting()
                                    ? WorkerAdapter.reach(live.reach())
                                    : ReachState.REACH_STATE_UNSPECIFIED)
                    .setAttachments(
                            liveness.leases()
                                    .attachCountLastHour(worker.id(), liveness.clockMillis()))
                    .setCardBytes(live.gpus().bytes())
                    .setCardBytesPerSecond(
                            live.gpus().bytes() > 0 ? live.gpus().bytesPerSecond() : 0)
                    .setSilentMillis(
                            hasReported ? liveness.clockMillis() - live.lastHeardMillis() : 0)
                    .addAllLatencies(
                            LatencyAdapter.of(latencies, worker.id(), liveness.clockMillis()))
                    .addAllPrefetches(
                            live.prefetches().stream().map(WorkerAdapter::report).toList())
                    .addAllShards(live.shards().stream().map(WorkerAdapter::report).toList());
            status.getHelloBuilder().setLendsEngine(live.traits().lendsEngine());
            live.shards().stream()
                    .filter(ShardStatus::isEngine)
                    .forEach(engine -> status.addEngines(WorkerAdapter.engineReport(engine)));
            Arrays.stream(Capability.values())
                    .filter(_ -> !live.traits().lendsEngine())
                    .filter(capability -> live.isReporting() && !live.traits().has(capability))
                    .forEach(capability -> status.addMissingCapabilities(capability.wireName()));
        }
        return status.build();
    }

    private void addStanding(
            WorkerStatus.Builder status,
            PoolState state,
            @Nullable WorkerPresence live,
            String id) {
        WorkerStandings standings = liveness.standings(state);
        standings
                .refusal(id)
                .or(() -> standings.quarantine(id))
                .ifPresent(exclusion ->
                        status.setExcluded(
                                        exclusion.workerId().equals(id)
                                                ? exclusion.reason()
                                                : "its account's %s is excluded"
                                                        .formatted(exclusion.workerId()))
                                .setQuarantined(exclusion.isQuarantine()));
        standings
                .exclusion(id)
                .map(Exclusion::workerId)
                .filter(other -> !other.equals(id))
                .ifPresent(status::setExcludedWith);
        status.setAccountSuspended(
                        standings.exclusion(id).isEmpty() && standings.suspension(id).isPresent())
                .setGuest(standings.isStranger(id))
                .setChecks(CheckAdapter.toWire(liveness.checks().findings(id)))
                .setOnProbation(
                        status.getExcluded().isEmpty()
                                && live != null
                                && live.isReporting()
                                && liveness.isOnProbation(state, live));
    }

    private ModelCoverage.Builder coverage(
            PoolState state, ModelRecord model, Availability availability) {
        ShortContext reduced = target.get().shortContexts().get(model.id());
        Readiness readiness = availability.readiness();
        ModelCoverage.Builder coverage = ModelCoverage.newBuilder();
        copies.apply(model.id()).ifPresent(coverage::setCopy);
        loadTests.of(state, liveness.standings(state), model.id()).ifPresent(coverage::setLoadTest);
        Move move = moves.get().get(model.id());
        if (move != null) {
            long left = Math.max(1, move.deadlineMillis() - unixMillis.getAsLong());
            coverage.getMoveBuilder()
                    .setGoal(move.goal().name().toLowerCase(Locale.ROOT))
                    .setState(move.state().name().toLowerCase(Locale.ROOT))
                    .setMaxWaitMillis(move.deadlineMillis() == 0 ? 0 : left);
        }
        MarkedText explanation = readiness.explanation().named(state::machineName);
        return coverage.setModelId(model.id())
                .setBlockCount(model.manifest().blockCount())
                .addAllMissing(readiness.missing().stream().map(Wire::toWire).toList())
                .setExplanation(explanation.text())
                .addAllExplanationMentions(Wire.mentions(explanation))
                .setFault(modelFaults.cause(model.id()))
                .setState(state(model, availability))
                .setPinned(model.pinned())
                .setNeededBytes(neededBytes(state, model))
                .setFirstLoad(model.phase().isIncomplete())
                .setReplacementFailed(
                        plan.failure(model).filter(ReplacementFailure::isFinal).isPresent())
                .setMinBytes(facts(model).minBytes())
                .setWantedContext(state.contextLength(model))
                .setContextLength(contextLength(state, model))
                .setContextMissingBytes(reduced == null ? 0 : reduced.missingBytes())
                .setHasSpare(readiness.holders() > 1)
                .setVision(model.manifest().readsImages())
                .setNameIsTaken(!model.phase().hasName());
    }

    /** A model is ready if it has a complete route and no fault. */
    private ModelStatus modelStatus(PoolState state, ModelRecord model, Availability availability) {
        Readiness readiness = availability.readiness();
        boolean failing = isFailing(model, availability);
        MarkedText explanation =
                failing
                        ? MarkedText.of(FAILING)
                        : readiness.explanation().named(state::machineName);
        ModelManifest manifest = model.manifest();
        return ModelStatus.newBuilder()
                .setModelId(model.id())
                .setName(manifest.name())
                .setArchitecture(manifest.architecture())
                .setQuantization(manifest.quantization())
                .setFileBytes(manifest.fileBytes())
                .setBlockCount(manifest.blockCount())
                .setContextLength(contextLength(state, model))
                .setReady(readiness.ready() && !failing)
                .setHolders(readiness.holders())
                .addAllMissing(readiness.missing().stream().map(Wire::toWire).toList())
                .setExplanation(explanation.text())
                .addAllExplanationMentions(Wire.mentions(explanation))
                .setPublishedAtMillis(model.publishedAtMillis())
                .addAllSources(model.sources())
                .setGoneAtMillis(model.withdrawnAtMillis())
                .setDraftModel(draftModel(state, model))
                .setState(state(model, availability))
                .setLoadPercent(availability.loadPercent())
                .setNeedsAnyone(
                        AllowedWorkers.of(liveness, state, model, List.of())
                                .needsAnyone(liveness.holders(model.id())))
                .setPinned(model.pinned())
                .setNameIsTaken(!model.phase().hasName())
                .setLicence(facts(model).card().licence())
                .putAllSampling(DefaultsView.recommended(model, facts(model).card()))
                .setFirstLoad(model.phase().isIncomplete())
                .setVision(model.manifest().readsImages())
                .setReasoning(ModelDefaults.reasoningSupport(settings(state, model)).wireName())
                .setExpiresAtMillis(state.expiresAtMillis(model))
                .setNeededBytes(neededBytes(state, model))
                .setEncoder(ModelTask.of(manifest) != ModelTask.GENERATION)
                .build();
    }
}
