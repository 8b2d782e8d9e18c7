package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.page.AddressRedactor;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.coordinator.gateway.prefix.PrefixCacheIndex;
import coop.sahkar.coordinator.gateway.prefix.PrefixHasher;
import coop.sahkar.coordinator.gateway.prefix.PrefixIndexReplicator;
import coop.sahkar.coordinator.gateway.prefix.PrefixReuse;
import coop.sahkar.coordinator.gateway.prefix.SharedPrefix;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.state.ModelUsage;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerateRequest;
import io.grpc.BindableService;
import io.grpc.Deadline;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Runs generations for HTTP and gRPC, from the request to the final event. Its {@link
 * ConcurrencyLimiter} and then its {@link AdmissionController} decide when each may start.
 * Thread-safe.
 */
public final class GenerationRunner implements AutoCloseable {
    private final GatewayPool pool;
    private final GatewayTimeouts timeouts;
    private final ModelResolver models;
    private final HeadChannels heads;
    private final Time time;
    private final ScheduledExecutorService timer;
    private final ConcurrencyLimiter concurrency;
    private final AdmissionController admission;
    private final AdmissionController flexAdmission;
    private final StandbyHeads standbys = new StandbyHeads(this);
    private final SessionSizer sizer = new SessionSizer(new TokenizerClient(this));
    private final PrefixCacheIndex conversations;
    private final Replayer replayer;
    private final Optional<PrefixIndexReplicator> replicator;

    private final Set<GenerationRun> running = ConcurrentHashMap.newKeySet();
    private final CountDownLatch drained = new CountDownLatch(1);
    private final PageVisibility visitors;
    private final WorkerPseudonyms pseudonyms;
    private volatile boolean closing;

    public GenerationRunner(
            GatewayPool pool,
            GatewayTimeouts timeouts,
            ModelResolver models,
            PageVisibility visitors) {
        this.visitors = visitors;
        this.models = models;
        this.pool = pool;
        this.pseudonyms = new WorkerPseudonyms(pool.dashboard()::pseudonymKey);
        this.time = pool.time();
        this.timer = time.newScheduler("gateway-timer");
        this.timeouts = timeouts.scaled(time);
        this.heads = new HeadChannels(pool.transport(), time);
        this.concurrency = new ConcurrencyLimiter(pool, timer);
        this.admission = new AdmissionController(pool, timer, time::monotonicMillis);
        this.flexAdmission = admission.newFlexController();
        this.replayer = new Replayer(this);
        this.conversations =
                new PrefixCacheIndex(GatewayLimits.MAX_CACHED_CHATS, time.unixMillis());
        this.replicator =
                pool.indexReplicas()
                        .map(replicas ->
                                new PrefixIndexReplicator(
                                        conversations, replicas, pool.transport(), time));
    }

    /** The gRPC services that other coordinators call. */
    public List<BindableService> services() {
        return List.copyOf(replicator.stream().toList());
    }

    /**
     * Starts a generation. Every outcome, including a rejection, is reported to the listener.
     *
     * @param caller the account used for fair queuing; its {@code served_by} list replaces the
     *     request's
     * @param deadline the caller's deadline; null for none
     */
    public void start(
            GenerateRequest original,
            Caller caller,
            Workload workload,
            @Nullable Deadline deadline,
            GenerationListener listener) {
        GenerateRequest request = resolve(original, caller);
        GenerateRequest clamped =
                RequestRules.clampToContext(request, contextLength(request.getModel(), caller));
        GenerateRequest bounded =
                RequestRules.withDefaultMaxTokens(clamped, pool.defaultMaxTokens());
        GenerationRun run =
                new GenerationRun(
                        this,
                        bounded,
                        caller,
                        caller.hasFlexLimits() ? Workload.FLEX : workload,
                        deadline,
                        time.unixMillis(),
                        listener);
        launch(run, request, listener);
    }

    /** Starts the replay of a request that was made at this Unix time. */
    void startReplay(GenerateRequest replay, long requestedAtMillis, GenerationListener listener) {
        Deadline deadline = Deadline.after(GatewayLimits.REPLAY_MILLIS, TimeUnit.MILLISECONDS);
        launch(
                new GenerationRun(
                        this,
                        replay,
                        Caller.replayer(),
                        Workload.FLEX,
                        deadline,
                        requestedAtMillis,
                        listener),
                replay,
                listener);
    }

    private void launch(GenerationRun run, GenerateRequest request, GenerationListener listener) {
        Problem rejection = validate(request);
        if (rejection == null) {
            running.add(run);
            pool.demand()
                    .onStart(
                            request.getModel(),
                            request.hasKeepAliveMillis()
                                    ? request.getKeepAliveMillis()
                                    : ModelUsage.NO_KEEP_ALIVE);
            run.start();
        } else {
            listener.onBegin(run);
            run.fail(rejection);
        }
    }

    /**
     * Puts the model's id, and the caller's {@code served_by} list and service tier, into a
     * request.
     */
    private GenerateRequest resolve(GenerateRequest original, Caller caller) {
        GenerateRequest.Builder request = models.resolve(original).toBuilder();
        if (request.getSampling().getMargins()) {
            request.getSamplingBuilder().clearMargins();
        }
        return request.setFlex(caller.flex())
                .clearServedBy()
                .addAllServedBy(caller.servedBy())
                .build();
    }

    public GatewayPool pool() {
        return pool;
    }

    public ModelResolver models() {
        return models;
    }

    /** The model's context length, capped by the caller's tier; 0 if unknown. */
    public int contextLength(String model, Caller caller) {
        int context = pool.contextLength(model);
        int tierLimit = caller.tier().contextTokens();
        return tierLimit == 0 || context == 0 ? context : Math.min(context, tierLimit);
    }

    private @Nullable Problem validate(GenerateRequest request) {
        Problem problem = RequestRules.check(request);
        if (problem == null) {
            problem = RequestRules.checkTask(request, pool.task(request.getModel()));
        }
        if (problem == null && request.hasResume()) {
            Ticket ticket = pool.verifyTicket(request.getResume().getPoint().getTicket());
            problem =
                    ticket != null && ticket.kv().flex() != request.getFlex()
                            ? Problem.inField(
                                    "service_tier",
                                    "A resumed response must keep its service_tier.")
                            : ResumePoints.validate(
                                    request.getResume(), request.getServedByList(), ticket);
        }
        if (problem != null) {
            return problem;
        }
        return closing ? Problems.coordinatorStopping() : null;
    }

    void onRunEnded(GenerationRun run, Caller caller, String modelId) {
        if (running.remove(run)) {
            pool.demand().onEnd(modelId);
        }
        admission(caller).release(run);
        signalIfDrained();
    }

    private void signalIfDrained() {
        if (closing && running.isEmpty()) {
            drained.countDown();
        }
    }

    /** Returns the prefix cache lookup for a request; null if it cannot use the cache. */
    @Nullable PrefixReuse prefixReuse(Caller caller, GenerateRequest request) {
        if (!isCacheable(caller, request)) {
            return null;
        }
        return PrefixReuse.of(
                conversations,
                caller.account(),
                PrefixHasher.of(conversations.key(), caller.cacheOwner(), request),
                SharedPrefix.of(conversations.key(), caller, request),
                pool.sessionCacheMillis(),
                time.monotonicMillis());
    }

    /** Returns the share of a request's prompt that is probably in the prefix cache. */
    public double cachedShare(Caller caller, GenerateRequest original) {
        GenerateRequest request = resolve(original, caller);
        return isCacheable(caller, request)
                ? PrefixReuse.cachedShare(
                        conversations,
                        PrefixHasher.of(conversations.key(), caller.cacheOwner(), request),
                        SharedPrefix.of(conversations.key(), caller, request),
                        time.monotonicMillis())
                : 0;
    }

    private boolean isCacheable(Caller caller, GenerateRequest request) {
        return pool.sessionCacheMillis() > 0
                && caller.cache().enabled()
                && !request.hasBatch()
                && !request.getSampling().getEmbedding();
    }

    public Time time() {
        return time;
    }

    public ConcurrencyLimiter concurrency() {
        return concurrency;
    }

    /** The admission of all requests but idle-only ones. */
    public AdmissionController admission() {
        return admission;
    }

    AdmissionController admission(Caller caller) {
        return caller.flex() ? flexAdmission : admission;
    }

    public Replayer replayer() {
        return replayer;
    }

    StandbyHeads standbys() {
        return standbys;
    }

    SessionSizer sizer() {
        return sizer;
    }

    /** Returns a stage's {@code host:port}; for a relayed stage, this process's relay port. */
    String address(RouteStage stage) {
        return RelayEndpoint.read(stage.endpoint())
                .flatMap(relayed -> pool.relayAddress(relayed.workerId()))
                .map(local -> local.getAddress().getHostAddress() + ":" + local.getPort())
                .orElse(stage.endpoint());
    }

    public GatewayTimeouts timeouts() {
        return timeouts;
    }

    HeadChannels heads() {
        return heads;
    }

    public ScheduledExecutorService timer() {
        return timer;
    }

    /** Rejects new requests, lets running generations drain for a while, then ends them. */
    @Override
    public void close() {
        closing = true;
        concurrency.close();
        admission.close();
        flexAdmission.close();
        signalIfDrained();
        try {
            // Real time, so that closing also ends on a paused clock.
            var _ = drained.await(timeouts.drainMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        for (GenerationRun run : running) {
            run.abandon(
                    Problem.of(
                            Problem.Kind.NOT_LEADER,
                            "The coordinator stopped during the generation; send the request again."));
        }
        heads.close();
        replicator.ifPresent(PrefixIndexReplicator::close);
        timer.shutdownNow();
    }

    /** The labels that visitors see instead of workers' ids. */
    public WorkerPseudonyms pseudonyms() {
        return pseudonyms;
    }

    boolean showsNames(Caller caller) {
        return caller.isVouched() || caller.node() || visitors == PageVisibility.NAMES;
    }

    /** True for operators, and for a node without a key on this machine. */
    private static boolean showsAddresses(Caller caller) {
        return caller.authenticated() ? caller.isOperator() : caller.node() && caller.local();
    }

    /**
     * Returns an error as the caller may see it. Every error about a worker passes here before it
     * is sent.
     */
    public Problem render(Problem cause, Caller caller) {
        Problem problem = pool.explain(cause);
        if (!showsNames(caller)) {
            return problem.reworded(MarkedText.of(pseudonyms.redact(problem.marked())));
        }
        return showsAddresses(caller)
                ? problem
                : problem.reworded(AddressRedactor.redact(problem.marked()));
    }

    coop.sahkar.proto.v1.Problem render(coop.sahkar.proto.v1.Problem problem, Caller caller) {
        return Wire.toWire(render(Wire.fromWire(problem), caller));
    }

    /** Says which machines are missing, as far as the caller may know. */
    String absences(Caller caller) {
        return showsNames(caller) || visitors != PageVisibility.NOTHING
                ? Outages.absences(pool.status(), showsNames(caller))
                : "";
    }

    /** Keeps later requests from the cached prefixes to which a faulty worker has contributed. */
    public void discardCachesOf(String workerId) {
        conversations.discardCachesOf(workerId);
    }
}
