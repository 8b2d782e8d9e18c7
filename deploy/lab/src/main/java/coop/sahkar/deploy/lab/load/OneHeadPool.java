package coop.sahkar.deploy.lab.load;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.core.StubGatewayPool;
import coop.sahkar.coordinator.limits.LocalAccountLimiter;
import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.coordinator.routing.RepairQuery;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.routing.SignedRoute;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.usage.LedgerUsageService;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import io.grpc.BindableService;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/** A stub pool in which every route is the same single fake worker. Thread-safe. */
final class OneHeadPool extends StubGatewayPool implements RouteSelector, RouteRepairer {
    static final String MODEL = "made-up";

    private static final String MODEL_ID = MODEL + "@" + "0123456789abcdef".repeat(4);
    private static final int BLOCKS = 1;
    private static final int POSITIONS = 1 << 20;

    /**
     * Exceeds any plan's client count, because a client gets its last event just before its slot is
     * released, and the next client may arrive in between.
     */
    private static final int MAX_GENERATIONS = 1 << 20;

    private final Time time;
    private final String endpoint;
    private final RepairLog repairLog = new RepairLog(() -> 0);
    private final AtomicLong sessions = new AtomicLong();
    private final AtomicInteger repairs = new AtomicInteger();
    private final AtomicInteger routes = new AtomicInteger();
    private final LocalAccountLimiter allowances =
            new LocalAccountLimiter(
                    new EmptyLog(), OneHeadPool::monotonicMillis, System::currentTimeMillis);
    private final AccessControl gate =
            new AccessControl(
                    new ApiKeyAuthenticator(new EmptyLog(), "", () -> 0),
                    allowances,
                    new AccountService(
                            new EmptyLog(), new SecureRandom(), System::currentTimeMillis),
                    () -> Optional.of(allowances.usage()));

    /**
     * Creates the pool.
     *
     * @param endpoint the worker's address, {@code host:port}
     */
    OneHeadPool(String endpoint, Time time) {
        this.time = time;
        this.endpoint = endpoint;
    }

    /** How often a head was considered lost because it was silent on a busy machine. */
    int repairCount() {
        return repairs.get();
    }

    int routesInUse() {
        return routes.get();
    }

    private static long monotonicMillis() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    /** A read-only empty state: anonymous access is allowed, as in a new pool. */
    private static final class EmptyLog implements ReplicatedLog {
        @Override
        public PoolState state() {
            return PoolState.EMPTY;
        }

        @Override
        public PoolState latest() {
            return PoolState.EMPTY;
        }

        @Override
        public long ageMillis() {
            return 0;
        }

        @Override
        public Optional<Refusal> propose(Command command) {
            throw new LogUnavailableException("the benchmark pool has no replicated log");
        }

        @Override
        public boolean isLeader() {
            return true;
        }

        @Override
        public String leaderId() {
            return "";
        }

        @Override
        public void onChange(Runnable listener) {}
    }

    @Override
    public UsageService usage() {
        return new LedgerUsageService(new EmptyLog(), _ -> {});
    }

    @Override
    public Time time() {
        return time;
    }

    @Override
    public AccessControl accessControl() {
        return gate;
    }

    @Override
    public RouteResult select(RouteQuery request) {
        return route(new SessionId(1, sessions.incrementAndGet()), request.epoch() + 1);
    }

    private RouteResult route(SessionId session, int epoch) {
        routes.incrementAndGet();
        Ticket ticket =
                new Ticket(
                        session,
                        epoch,
                        MODEL_ID,
                        BLOCKS,
                        List.of(new RouteStage("only", endpoint, new Span(0, BLOCKS))),
                        "",
                        POSITIONS,
                        Long.MAX_VALUE,
                        1);
        return new RouteResult.Found(
                new SignedRoute(new SealedTicket(ticket, new byte[1], new byte[1], "none")));
    }

    @Override
    public void release(Ticket ticket) {
        routes.decrementAndGet();
    }

    @Override
    public RouteResult repair(RepairQuery request) {
        repairs.incrementAndGet();
        return route(request.current().session(), request.epoch());
    }

    @Override
    public boolean isGone(String workerId) {
        return false;
    }

    @Override
    public RouteSelector routes() {
        return this;
    }

    @Override
    public RouteRepairer repairs() {
        return this;
    }

    @Override
    public RepairTracker repairLog() {
        return repairLog;
    }

    @Override
    public List<ModelStatus> models() {
        return List.of(
                ModelStatus.newBuilder()
                        .setModelId(MODEL_ID)
                        .setName(MODEL)
                        .setContextLength(POSITIONS)
                        .setReady(true)
                        .build());
    }

    @Override
    public PoolStatus status() {
        return PoolStatus.getDefaultInstance();
    }

    @Override
    public List<BindableService> services() {
        return List.of();
    }

    @Override
    public int maxConcurrentGenerations() {
        return MAX_GENERATIONS;
    }

    @Override
    public int maxWaitingGenerations() {
        return 0;
    }

    @Override
    public int maxWaitMillis() {
        return 1;
    }

    @Override
    public int defaultMaxTokens() {
        return POSITIONS / 2;
    }

    @Override
    public int sessionCacheMillis() {
        return 0;
    }

    @Override
    public int contextLength(String model) {
        return POSITIONS;
    }
}
