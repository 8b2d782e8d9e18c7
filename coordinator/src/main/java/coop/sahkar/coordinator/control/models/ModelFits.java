package coop.sahkar.coordinator.control.models;

import static coop.sahkar.coordinator.placement.ShortfallMessages.unknownArchitecture;

import coop.sahkar.coordinator.liveness.ProvisionalModels;
import coop.sahkar.coordinator.log.LogFormatException;
import coop.sahkar.coordinator.log.ManifestReader;
import coop.sahkar.coordinator.placement.Forecast;
import coop.sahkar.coordinator.placement.PlanInput;
import coop.sahkar.coordinator.placement.PlanModel;
import coop.sahkar.coordinator.placement.PlanWorker;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Footprints;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.coordinator.state.rules.ManifestRules;
import coop.sahkar.governance.Policy;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.ModelCard;
import coop.sahkar.model.capacity.ModelSize;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.capacity.WellKnownModels;
import coop.sahkar.model.manifest.ModelSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ListFitsReply;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Asks the planner how models would run in this pool, without changing it. Thread-safe.
 *
 * <p>Plans are made one at a time on a thread of their own, so that no caller delays placement.
 * Visitors may ask for the list of well-known models, which is therefore cached.
 */
public final class ModelFits implements AutoCloseable {
    private static final int MAX_QUEUED = 8;

    /** Latencies and schedules change without a new planner input. */
    private static final long MAX_AGE_MILLIS = 60_000;

    /**
     * Up to this many workers, the list is made again whenever its workers or models have changed.
     */
    private static final int MAX_WORKERS_ALWAYS_FRESH = 64;

    /**
     * Speeds and latencies change all the time, as does a larger pool, so the list is otherwise
     * kept for this multiple of its cost.
     */
    private static final int REUSE_FACTOR = 10;

    private static final int MAX_UNAVAILABLE = 8;

    private final PoolView pool;
    private final Supplier<Optional<PlanInput>> input;
    private final Supplier<PoolStatus> status;
    private final Time time;
    private final ExecutorService executor =
            new ThreadPoolExecutor(
                    1,
                    1,
                    0,
                    TimeUnit.SECONDS,
                    new ArrayBlockingQueue<>(MAX_QUEUED),
                    Thread.ofPlatform().name("sahkar-fit").daemon().factory());

    /** Guarded by this. */
    private @Nullable CompletableFuture<Listing> listing;

    private record Listing(
            ListFitsReply reply,
            Optional<PlanInput> input,
            Policy policy,
            long startMillis,
            long endMillis) {}

    /**
     * Creates the service.
     *
     * @param input the planner's latest input; empty before the first plan
     */
    public ModelFits(
            PoolView pool,
            Supplier<Optional<PlanInput>> input,
            Supplier<PoolStatus> status,
            Time time) {
        this.pool = pool;
        this.input = input;
        this.status = status;
        this.time = time;
    }

    /** Finds a published or a well-known model. */
    public static Optional<Candidate> find(PoolState state, String name) {
        return state.modelsNamed(name).stream()
                .findFirst()
                .map(model -> candidate(model.manifest(), model.id()))
                .or(() -> WellKnownModels.find(name));
    }

    /**
     * Describes a model that is not published.
     *
     * @throws IllegalArgumentException if the pool would refuse its manifest
     */
    public static Candidate candidate(PoolState state, byte[] encoded, String reference) {
        ModelManifest manifest;
        try {
            manifest = ManifestReader.read(encoded);
        } catch (LogFormatException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
        Optional<String> problem = ManifestRules.validate(manifest, state.cluster().level());
        if (problem.isPresent()) {
            throw new IllegalArgumentException(problem.get());
        }
        return candidate(manifest, reference);
    }

    private static Candidate candidate(ModelManifest manifest, String reference) {
        Experts experts = manifest.experts();
        return new Candidate(
                manifest.name(),
                reference,
                manifest.fileBytes(),
                ModelCard.of(ManifestReader.metadata(manifest)).licence(),
                manifest.contextLength(),
                manifest.architecture(),
                manifest.oldestRelease(),
                new ModelSizes(
                        Footprints.of(manifest), manifest.preferredCuts(FeatureLevel.SUPPORTED)),
                experts.weightShare(),
                experts.usedShare());
    }

    /**
     * Plans one model. Fails with a {@link RejectedExecutionException} if too many wait.
     *
     * @param contextTokens the wanted context; 0 for the one that it would have if published
     */
    public CompletableFuture<ModelFit> fit(Candidate model, int contextTokens) {
        return submit(
                () -> plan(model, contextTokens, input.get(), new PoolCapacity(status.get())));
    }

    /**
     * Chooses the shards that workers download while a model is read; fails like {@link #fit}. An
     * earlier choice stands while the workers are the same, so that changing latencies waste no
     * download.
     *
     * @param state the state as it would be with the model
     */
    CompletableFuture<ProvisionalModels.Entry> planDownloads(
            ModelRecord model, PoolState state, Optional<ProvisionalModels.Entry> earlier) {
        return submit(() -> {
            Optional<PlanInput> current = input.get();
            List<String> workers =
                    current.stream()
                            .flatMap(planned -> planned.workers().stream())
                            .map(PlanWorker::id)
                            .toList();
            SortedMap<String, List<Span>> spans =
                    earlier.filter(entry ->
                                    !entry.spans().isEmpty()
                                            && entry.plannedWorkers().equals(workers)
                                            && entry.model().minStages() == model.minStages())
                            .map(ProvisionalModels.Entry::spans)
                            .or(() ->
                                    current.map(
                                            planned -> Forecast.prefetches(planned, model, state)))
                            .orElseGet(TreeMap::new);
            return new ProvisionalModels.Entry(model, spans, workers);
        });
    }

    /** Plans the well-known and the unavailable models; fails like {@link #fit}. */
    public synchronized CompletableFuture<ListFitsReply> list() {
        if (listing == null
                || listing.isCompletedExceptionally()
                || (listing.isDone() && isStale(listing.join()))) {
            listing = submit(this::planList);
        }
        return listing.thenApply(Listing::reply);
    }

    private boolean isStale(Listing last) {
        long age = time.monotonicMillis() - last.endMillis();
        long cost = last.endMillis() - last.startMillis();
        boolean small =
                last.input()
                        .filter(planned -> planned.workers().size() > MAX_WORKERS_ALWAYS_FRESH)
                        .isEmpty();
        Optional<PlanInput> current = input.get();
        boolean samePolicy = last.policy().equals(pool.state().policy());
        if (small
                && !(samePolicy
                        && last.input()
                                .map(ModelFits::outline)
                                .equals(current.map(ModelFits::outline)))) {
            return true;
        }
        boolean changed = !samePolicy || !last.input().equals(current);
        return (changed || age > MAX_AGE_MILLIS) && age > REUSE_FACTOR * cost;
    }

    /** Returns the part of an input that does not follow from measurements. */
    private static List<Object> outline(PlanInput planned) {
        return List.of(
                planned.current(),
                planned.models().stream().map(PlanModel::id).toList(),
                planned.workers().stream()
                        .map(worker ->
                                List.of(
                                        worker.id(),
                                        worker.memoryBytes(),
                                        worker.gpus(),
                                        worker.traits(),
                                        worker.serving()))
                        .toList());
    }

    private <T> CompletableFuture<T> submit(Supplier<T> task) {
        try {
            return CompletableFuture.supplyAsync(task, executor);
        } catch (RejectedExecutionException _) {
            return CompletableFuture.failedFuture(
                    new RejectedExecutionException(
                            "Other models are being checked; try again in a moment."));
        }
    }

    private Listing planList() {
        long start = time.monotonicMillis();
        Optional<PlanInput> current = input.get();
        PoolState state = pool.state();
        PoolStatus now = status.get();
        PoolCapacity capacity = new PoolCapacity(now);
        ListFitsReply.Builder reply = ListFitsReply.newBuilder();
        WellKnownModels.ALL.forEach(model -> reply.addWellKnown(plan(model, 0, current, capacity)));
        now.getModelsList().stream()
                .filter(model ->
                        model.getState() == ModelState.MODEL_STATE_UNAVAILABLE
                                && !model.getNameIsTaken())
                // A model without weights needs no memory.
                .filter(model -> model.getNeededBytes() > 0)
                .limit(MAX_UNAVAILABLE)
                .flatMap(model -> find(state, model.getModelId()).stream())
                .forEach(model -> reply.addUnavailable(plan(model, 0, current, capacity)));
        return new Listing(reply.build(), current, state.policy(), start, time.monotonicMillis());
    }

    private ModelFit plan(
            Candidate model,
            int contextTokens,
            Optional<PlanInput> current,
            PoolCapacity capacity) {
        if (current.isEmpty()) {
            return capacity.compareMemory(model);
        }
        int wanted =
                Math.min(
                        model.contextLength(),
                        contextTokens > 0 ? contextTokens : defaultContext(model));
        ModelSizes sizes = model.sizes();
        ModelFit.Builder fit = withDraftModel(model.describe(wanted), model);
        Forecast forecast =
                Forecast.of(
                        current.get(),
                        PlanModel.candidate(
                                        model.name(),
                                        sizes.footprint(),
                                        sizes.splitPoints(),
                                        model.oldestRelease(),
                                        model.architecture(),
                                        wanted,
                                        new Experts(model.expertShare(), model.usedExpertShare()))
                                .withDraftModel(!fit.getDraftModel().isEmpty()));
        int planned = Math.min(wanted, forecast.contextTokens());
        long bytes =
                ModelSize.bytes(
                        sizes.footprint(), sizes.splitPoints(), planned > 0 ? planned : wanted);
        long required = capacity.requiredBytes(model.name(), bytes);
        boolean suffices = planned > 0 || required <= capacity.lentBytes();
        // The planner leaves out workers that are too old, which need an upgrade instead.
        long missing =
                suffices
                        ? forecast.missingBytes()
                        : Math.min(forecast.missingBytes(), required - capacity.lentBytes());
        Optional<String> unknown =
                unknownArchitecture(model.architecture(), current.get().workers());
        fit.setUntested(Architecture.of(model.architecture()).isUntested())
                .setUnknownArchitecture(unknown.isPresent());
        if (forecast.turn() != null) {
            fit.setTurnPromptTokens(forecast.turn().promptTokens())
                    .setTurnResponseTokens(forecast.turn().responseTokens())
                    .setTurnSeconds(forecast.turnSeconds());
        }
        // The figures must add up, and a plan may need less than a typical split does.
        long available = capacity.lentBytes() - capacity.pinnedBytes(model.name());
        return fit.setNeededBytes(Math.min(fit.getNeededBytes(), available + missing))
                .setContextTokens(planned)
                .setMissingBytes(missing)
                .setShortfall(unknown.orElse(forecast.shortfall()))
                .setAddedDonors(forecast.addedDonors())
                .setTokensPerSecond(forecast.tokensPerSecond())
                .setFirstTurnTokens(forecast.firstTurnTokens())
                .setFirstTurnSeconds(forecast.firstTurnSeconds())
                .setDownloadSeconds(forecast.downloadSeconds())
                .setMemorySuffices(suffices)
                .setHasSpare(planned > 0 && forecast.redundant())
                .setHoursPerWeek(
                        capacity.hoursPerWeek(
                                planned > 0 ? Math.min(required, capacity.lentBytes()) : required))
                .build();
    }

    private ModelFit.Builder withDraftModel(ModelFit.Builder fit, Candidate model) {
        PoolState state = pool.state();
        ModelFootprint footprint = model.sizes().footprint();
        ModelRecord known = state.nameHolder(model.name()).orElse(null);
        if (known != null && !DraftChoice.isAutomatic(state, known)) {
            DraftChoice.of(state, known)
                    .ifPresent(draft -> fit.setDraftModel(draft.manifest().name()));
        } else if (!footprint.profile().encoder()) {
            var target =
                    new DraftChoice.Traits(
                            model.architecture(),
                            footprint.buffers().vocabulary(),
                            model.fileBytes(),
                            new Experts(model.expertShare(), model.usedExpertShare())
                                    .activeShare());
            DraftChoice.published(state, target)
                    .ifPresent(draft -> fit.setDraftModel(draft.manifest().name()));
            DraftChoice.toAdd(state, target)
                    .ifPresent(draft ->
                            fit.setDraftModel(draft.name())
                                    .setAddedDraftBytes(draft.traits().fileBytes())
                                    .setAddedDraftLicence(draft.licence()));
        }
        return fit;
    }

    /** A model takes over the setting of the one whose name it gets. */
    private int defaultContext(Candidate model) {
        PoolState state = pool.state();
        return state.modelsNamed(model.name()).stream()
                .mapToInt(ModelRecord::contextTokens)
                .filter(tokens -> tokens > 0)
                .findFirst()
                .orElse(state.policy().maxSessionPositions());
    }

    @Override
    public void close() {
        executor.shutdownNow();
    }
}
