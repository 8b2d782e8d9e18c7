package coop.sahkar.coordinator.gateway;

import com.google.protobuf.ByteString;
import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.limits.LocalAccountLimiter;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteOutlook;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.BindableService;
import java.net.InetAddress;
import java.security.KeyPair;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A fake pool of scripted heads, each a single-stage route. It selects the first head that the
 * query does not avoid.
 */
public final class ScriptedPool extends StubGatewayPool implements RouteSelector, RouteRepairer {
    private volatile RepairLog repairLog;

    public static final String NAME = "tiny-Q8_0";
    public static final String MODEL = NAME + "@" + "0123456789abcdef".repeat(4);

    /** Maximum positions per session. */
    public static final int CONTEXT_LENGTH = 512;

    /** The token limit of a request that sets no {@code max_tokens}. */
    static final int DEFAULT_MAX_TOKENS = 200;

    /** A recorded route selection request. */
    public record Selection(
            String model,
            int positions,
            Set<String> avoid,
            @Nullable SessionId session,
            int epoch) {}

    /** The id of the only worker in the pool status. */
    public static final String DONOR = "ashas-laptop";

    /** The API key of this machine's operator. */
    public static final String HOST_KEY = ApiKeyFormat.PREFIX + "0".repeat(48);

    final FakeLog log = new FakeLog();
    private final Time time;
    private final AccessControl accessControl;

    final RecordingUsageService usage = new RecordingUsageService();
    final Map<String, String> endpoints = new LinkedHashMap<>();
    final Map<String, ShardStatus.Engine> engines = new ConcurrentHashMap<>();
    public final List<Selection> selections = new CopyOnWriteArrayList<>();
    volatile List<String> preferredWorkers = List.of();
    public volatile boolean readsImages;
    public final List<Integer> released = new CopyOnWriteArrayList<>();
    volatile ModelTask task = ModelTask.GENERATION;
    final List<String> modelFailures = new CopyOnWriteArrayList<>();
    final Set<String> gone = new CopyOnWriteArraySet<>();
    public volatile @Nullable Problem refusal;

    /** Replaces {@link #refusal} for requests with a {@code served_by} list. */
    public volatile @Nullable Problem restrictedRefusal;

    /** The workers have no room for a session with more expected tokens. */
    public volatile int freeKvCells;

    /** The key that signs tickets; null disables signing. */
    public volatile @Nullable KeyPair signer;

    volatile RouteOutlook outlook;
    public volatile boolean ready;

    /**
     * Whether tickets grant the requested positions, as real ones do, instead of {@link
     * #CONTEXT_LENGTH}.
     */
    public volatile boolean exactTickets;

    /** The positions of the longest ticket, as in a pool whose KV caches are below the context. */
    volatile int maxTicket;

    volatile int lastTicketPositions;

    public volatile int maxConcurrent;
    public volatile int maxWaiting;
    public volatile int waitMillis;
    public volatile int contextLength = CONTEXT_LENGTH;
    public volatile int defaultMaxTokens;
    public volatile int sessionCacheMillis;
    public volatile long sunsetAtMillis;

    /** The names of the published models. */
    volatile List<String> names;

    volatile Map<String, List<String>> aliases = Map.of();

    /** Transforms each model's default status. */
    volatile UnaryOperator<ModelStatus.Builder> modelStatus = UnaryOperator.identity();

    /** Replaces {@link #task} for the models with these names. */
    volatile Map<String, ModelTask> tasks = Map.of();

    /** Transforms the default pool status. */
    volatile UnaryOperator<PoolStatus> status;

    /** The models' request defaults, by model id. */
    volatile Function<String, ModelDefaultsStatus> defaults = super::defaults;

    public ScriptedPool(Time time) {
        this.time = time;
        LocalAccountLimiter limiter =
                new LocalAccountLimiter(log, time::monotonicMillis, time::unixMillis);
        this.accessControl =
                new AccessControl(
                        new ApiKeyAuthenticator(log, ApiKeyFormat.hash(HOST_KEY), time::unixMillis),
                        limiter,
                        new AccountService(log, new Random(1), time::unixMillis),
                        () -> Optional.of(limiter.usage()));
        reset();
    }

    /** Forgets all heads, accounts and recorded calls, and restores the initial settings. */
    synchronized void reset() {
        log.reset();
        usage.reset();
        repairLog = new RepairLog(() -> 0);
        endpoints.clear();
        engines.clear();
        selections.clear();
        released.clear();
        modelFailures.clear();
        task = ModelTask.GENERATION;
        gone.clear();

        refusal = null;
        restrictedRefusal = null;
        freeKvCells = Integer.MAX_VALUE;
        signer = null;
        outlook = RouteOutlook.NONE;
        ready = true;
        exactTickets = false;
        maxTicket = Integer.MAX_VALUE;
        maxConcurrent = 8;
        maxWaiting = 0;
        waitMillis = 10_000;
        contextLength = CONTEXT_LENGTH;
        defaultMaxTokens = DEFAULT_MAX_TOKENS;
        sessionCacheMillis = 0;
        sunsetAtMillis = 0;
        names = List.of(NAME);
        aliases = Map.of();
        modelStatus = UnaryOperator.identity();
        defaults = super::defaults;
        tasks = Map.of();
        status = UnaryOperator.identity();
    }

    @Override
    public Time time() {
        return time;
    }

    @Override
    public UsageService usage() {
        return usage;
    }

    @Override
    public void modelFailed(String modelId, String cause) {
        modelFailures.add(cause);
    }

    public synchronized void add(String worker, String endpoint) {
        endpoints.put(worker, endpoint);
    }

    /** Makes an account the proven owner of a worker. */
    public void lend(String account, String worker) {
        NodeRecord node =
                new NodeRecord(
                        coop.sahkar.proto.tls.Role.WORKER, worker, 1, new Encoded(new byte[1]), 0);
        log.raiseFeatureLevel();
        log.propose(new Command.EnrolNode(node.withOwner(account), ""))
                .ifPresent(refused -> {
                    throw new AssertionError(refused.message());
                });
    }

    synchronized void remove(String worker) {
        endpoints.remove(worker);
    }

    @Override
    public synchronized RouteResult select(RouteQuery query) {
        String model = query.model();
        Set<String> avoid = query.avoid();
        preferredWorkers = query.prefer().stream().map(PreferredStage::workerId).toList();
        selections.add(
                new Selection(model, query.positions(), avoid, query.session(), query.epoch()));
        Problem refused = query.servedBy().isEmpty() ? refusal : restrictedRefusal;
        if (refused != null) {
            return new RouteResult.NoRoute(refused);
        }
        if (query.kv().expectedTokens() > freeKvCells) {
            return noRoute(Problem.Kind.OVERLOADED, "The KV caches are full.");
        }
        if (modelsNamed(model).isEmpty()) {
            return noRoute(Problem.Kind.MODEL_NOT_FOUND, "No model " + model + " is published.");
        }
        if (query.positions() > contextLength) {
            return noRoute(Problem.Kind.CONTEXT_LENGTH_EXCEEDED, "At most 512 tokens are allowed.");
        }
        for (Map.Entry<String, String> head : endpoints.entrySet()) {
            if (allows(query.servedBy(), head.getKey())
                    && !avoid.contains(head.getKey())
                    && (!engines.containsKey(head.getKey())
                            || query.engines().allows(head.getKey(), engine(head.getKey())))) {
                return found(head.getKey(), head.getValue(), query);
            }
        }
        return noRoute(
                Problem.Kind.MODEL_INCOMPLETE, "No worker holds blocks [0, 6) of " + NAME + ".");
    }

    private ShardStatus.Engine engine(String worker) {
        return engines.getOrDefault(worker, ShardStatus.Engine.NONE);
    }

    /** Lists with account names are ignored. */
    private boolean allows(List<String> servedBy, String worker) {
        return !standings().isStranger(worker) || standings().allows(servedBy, worker);
    }

    @Override
    public RouteResult repair(RepairQuery query) {
        RouteResult result = selectReplacement(query, query.lost());
        if (query.headPolicy() == RepairQuery.HeadPolicy.PREFER_REPLACE) {
            Set<String> without = new TreeSet<>(query.lost());
            without.add(query.current().head().workerId());
            RouteResult elsewhere = selectReplacement(query, without);
            result = elsewhere instanceof RouteResult.Found ? elsewhere : result;
        }
        return result instanceof RouteResult.NoRoute(Problem problem, RouteOutlook _)
                ? new RouteResult.NoRoute(problem, outlook)
                : result;
    }

    private RouteResult selectReplacement(RepairQuery query, Set<String> avoid) {
        Ticket current = query.current();
        return select(
                new RouteQuery(
                        MODEL,
                        current.maxPositions(),
                        0,
                        avoid,
                        List.of(),
                        current.session(),
                        query.epoch() - 1,
                        "",
                        Set.of(),
                        List.of(),
                        KvTerms.FIXED,
                        query.engines()));
    }

    @Override
    public AccessControl accessControl() {
        return accessControl;
    }

    @Override
    public RepairTracker repairLog() {
        return repairLog;
    }

    @Override
    public RouteRepairer repairs() {
        return this;
    }

    @Override
    public void release(Ticket ticket) {
        released.add(ticket.epoch());
    }

    @Override
    public boolean supports(String workerId, Capability capability) {
        return true;
    }

    @Override
    public boolean isGone(String workerId) {
        return gone.contains(workerId);
    }

    private static RouteResult noRoute(Problem.Kind kind, String message) {
        return new RouteResult.NoRoute(Problem.of(kind, message));
    }

    private RouteResult found(String worker, String endpoint, RouteQuery query) {
        SessionId session = query.session();
        lastTicketPositions =
                Math.min(
                        maxTicket,
                        exactTickets && query.positions() > 0 ? query.positions() : contextLength);
        Ticket ticket =
                new Ticket(
                        session == null ? new SessionId(1, 2) : session,
                        query.epoch() + 1,
                        MODEL,
                        6,
                        List.of(new RouteStage(worker, endpoint, new Span(0, 6))),
                        "",
                        lastTicketPositions,
                        Long.MAX_VALUE,
                        1,
                        query.needs(),
                        ByteString.EMPTY,
                        List.of(),
                        KvTerms.FIXED);
        byte[] bytes = {1, 2, 3};
        SealedTicket sealed = signTicket(ticket);
        return new RouteResult.Found(
                new SignedRoute(
                        sealed == null
                                ? new SealedTicket(ticket, bytes, new byte[] {4}, "key")
                                : sealed,
                        engine(worker),
                        lastTicketPositions));
    }

    @Override
    public @Nullable SealedTicket signTicket(Ticket ticket) {
        KeyPair key = signer;
        return key == null ? null : Tickets.seal(ticket, "key", key.getPrivate());
    }

    @Override
    public @Nullable Ticket verifyTicket(SignedTicket signed) {
        KeyPair key = signer;
        return key != null
                        && Tickets.open(signed, _ -> key.getPublic(), time.unixMillis())
                                instanceof Tickets.Valid(SealedTicket sealed)
                ? sealed.ticket()
                : null;
    }

    @Override
    public RouteSelector routes() {
        return this;
    }

    @Override
    public List<ModelStatus> models() {
        return names.stream().map(this::model).toList();
    }

    @Override
    public ModelDefaultsStatus defaults(String modelId) {
        return defaults.apply(modelId);
    }

    private ModelStatus model(String name) {
        return modelStatus
                .apply(
                        ModelStatus.newBuilder()
                                .setEncoder(task(name) != ModelTask.GENERATION)
                                .setModelId(MODEL.replace(NAME, name))
                                .setName(name)
                                .setContextLength(512)
                                .setReady(true)
                                .setHolders(1)
                                .setPublishedAtMillis(1_700_000_000_000L)
                                .setGoneAtMillis(sunsetAtMillis))
                .build();
    }

    @Override
    public PoolStatus status() {
        return status.apply(
                PoolStatus.newBuilder()
                        .setCoordinatorId("c1")
                        .setLeaderId(ready ? "c1" : "")
                        .addWorkers(
                                WorkerStatus.newBuilder()
                                        .setPresent(true)
                                        .setHello(
                                                WorkerHello.newBuilder()
                                                        .setWorkerId(DONOR)
                                                        .setEndpoint("10.0.0.7:7400")))
                        .build());
    }

    @Override
    public Optional<String> unreadiness() {
        return ready ? Optional.empty() : Optional.of(NO_LEADER);
    }

    @Override
    public List<BindableService> services() {
        return List.of(new ModelsGrpc.ModelsImplBase() {});
    }

    @Override
    public int maxConcurrentGenerations() {
        return maxConcurrent;
    }

    @Override
    public boolean readsImages(String modelId) {
        return readsImages;
    }

    @Override
    public ModelTask task(String modelId) {
        return tasks.getOrDefault(ModelNames.of(modelId), task);
    }

    @Override
    public Map<String, List<String>> aliases() {
        return aliases;
    }

    @Override
    public int contextLength(String model) {
        return model.equals(MODEL)
                        || model.equals(NAME)
                        || (!aliases.isEmpty() && !modelsNamed(model).isEmpty())
                ? contextLength
                : 0;
    }

    @Override
    public int maxWaitingGenerations() {
        return maxWaiting;
    }

    @Override
    public int maxWaitMillis() {
        return waitMillis;
    }

    @Override
    public int sessionCacheMillis() {
        return sessionCacheMillis;
    }

    @Override
    public long sunsetAtMillis(String model) {
        return contextLength(model) == 0 ? 0 : sunsetAtMillis;
    }

    @Override
    public int defaultMaxTokens() {
        return defaultMaxTokens;
    }

    /** Changes a policy setting, as the operator. */
    void set(String name, long value) {
        var operator =
                (ApiKeyAuthenticator.Result.Accepted)
                        accessControl
                                .authenticator()
                                .authenticate(
                                        "Bearer " + HOST_KEY,
                                        null,
                                        InetAddress.getLoopbackAddress());
        accessControl
                .accounts()
                .changePolicy(
                        operator.caller(),
                        List.of(new Setting(name, Long.toString(value))),
                        List.of());
    }

    /** Opens the pool to guests and visitors. */
    public void open() {
        log.raiseFeatureLevel();
        log.propose(new Command.SetAccess(AccessPolicy.OPEN))
                .ifPresent(refusal -> {
                    throw new AssertionError(refusal.message());
                });
    }

    /** Enrols a worker for an account that is no member. */
    void markAsGuests(String worker) {
        markAsGuests(worker, "acct-" + worker);
    }

    void markAsGuests(String worker, String accountId) {
        PoolState state = log.state();
        Membership members = state.members();
        SortedMap<String, NodeRecord> nodes = new TreeMap<>(members.nodes());
        nodes.put(
                NodeRecord.key(Role.WORKER, worker),
                new NodeRecord(
                        Role.WORKER,
                        worker,
                        nodes.size() + 1,
                        new Encoded(new byte[32]),
                        0,
                        accountId,
                        0));
        log.setState(
                new PoolState(
                        state.policy(),
                        state.workers(),
                        state.models(),
                        state.placement(),
                        state.ticketKeys(),
                        state.accounts(),
                        state.ledger(),
                        state.cluster(),
                        new Membership(
                                members.tokens(), nodes, members.revoked(), members.excluded()),
                        state.assembly(),
                        state.governance(),
                        state.dashboard(),
                        state.recent()));
    }
}
