package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.HmacSecret;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SignedTicket;
import io.grpc.Deadline;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Runs generations for HTTP and gRPC alike, each from the request to the last event. Who is let in
 * when, its {@link AdmissionController} says. Thread-safe.
 */
final class GenerationRunner implements AutoCloseable {
    private final GatewayPool pool;
    private final GatewayTimeouts patience;
    private final ModelResolver models;
    private final HeadChannels heads;
    private final Time time;
    private final ScheduledExecutorService timer;
    private final AdmissionController admission;
    private final SessionSizer sizer = new SessionSizer(new TokenizerClient(this));
    private final PrefixCacheIndex conversations =
            new PrefixCacheIndex(GatewayLimits.MAX_RESTING_CHATS);
    private final HmacSecret chatKey = HmacSecret.draw(new SecureRandom());
    private final Set<GenerationRun> running = ConcurrentHashMap.newKeySet();
    private final CountDownLatch drained = new CountDownLatch(1);
    private volatile boolean closing;

    GenerationRunner(GatewayPool pool, GatewayTimeouts patience) {
        this(pool, patience, new ModelResolver(pool, Map.of()));
    }

    GenerationRunner(GatewayPool pool, GatewayTimeouts patience, ModelResolver models) {
        this.models = models;
        this.pool = pool;
        this.time = pool.time();
        this.timer = time.newScheduler("gateway-timer");
        this.patience = patience.stretched(time);
        this.heads = new HeadChannels(pool.transport(), time);
        this.admission = new AdmissionController(pool, timer, time::monotonicMillis);
    }

    /**
     * Starts a generation. Every outcome, refusals included, is told to the listener.
     *
     * @param caller whom it takes its turn for when there is no room
     * @param deadline when the caller gives up; null for never
     */
    void start(
            GenerateRequest asked,
            Caller caller,
            @Nullable Deadline deadline,
            GenerationListener listener) {
        GenerateRequest request = named(asked);
        GenerateRequest fitted =
                RequestRules.fitted(request, contextLength(request.getModel(), caller));
        GenerateRequest bounded = RequestRules.bounded(fitted, pool.defaultAnswerTokens());
        GenerationRun run = new GenerationRun(this, bounded, caller, deadline, listener);
        Problem refusal = admit(request);
        if (refusal == null) {
            running.add(run);
            run.begin();
        } else {
            listener.begun(run);
            run.fail(refusal);
        }
    }

    /** The request with its model's id, whatever its caller calls it. */
    private GenerateRequest named(GenerateRequest asked) {
        return models.id(asked.getModel())
                .map(id -> asked.toBuilder().setModel(id).build())
                .orElse(asked);
    }

    /** Most tokens of an answer whose caller set no length. */
    int defaultAnswerTokens() {
        return pool.defaultAnswerTokens();
    }

    /** Finds models by what callers call them. */
    ModelResolver models() {
        return models;
    }

    /** Generations under way; those that wait for room are not. */
    int running() {
        return admission.inside();
    }

    /** Requests that wait for room. */
    int waiting() {
        return admission.waiting();
    }

    /** The ticket of a session that goes on here; null if nobody of the pool has signed it. */
    @Nullable Ticket ticketOf(SignedTicket signed) {
        return pool.ticketOf(signed);
    }

    /** Unix time from which a model is withdrawn; 0 when it stays. */
    long goneAtMillis(String model) {
        return pool.goneAtMillis(model);
    }

    /** Signs a ticket for whoever goes on with its session. */
    @Nullable SealedTicket seal(Ticket ticket) {
        return pool.seal(ticket);
    }

    /** Where the coordinators are reached. */
    List<String> coordinators() {
        return pool.coordinators();
    }

    /** Most tokens that a caller's session with a model may have; 0 when that is not known. */
    int contextLength(String model, Caller caller) {
        int context = pool.contextLength(model);
        int most = caller.tier().contextTokens();
        return most == 0 || context == 0 ? context : Math.min(context, most);
    }

    private @Nullable Problem admit(GenerateRequest request) {
        Problem wrong = RequestRules.check(request);
        if (wrong == null && request.hasResume()) {
            wrong =
                    ResumePoints.fault(
                            request.getResume(),
                            ticketOf(request.getResume().getPoint().getTicket()));
        }
        if (wrong != null) {
            return wrong;
        }
        return closing ? Problems.coordinatorStops() : null;
    }

    /** A run is over. */
    void ended(GenerationRun run) {
        running.remove(run);
        admission.left(run);
        signalIfDrained();
    }

    private void signalIfDrained() {
        if (closing && running.isEmpty()) {
            drained.countDown();
        }
    }

    /** Where earlier turns of a request rest, and where this one will; null where none may. */
    @Nullable PrefixReuse nextTurn(Caller caller, GenerateRequest request) {
        int restMillis = restMillis();
        if (restMillis == 0) {
            return null;
        }
        return PrefixReuse.of(
                conversations,
                PrefixHasher.of(chatKey, caller.account(), request),
                SharedPrefix.of(chatKey, caller, request),
                restMillis,
                time.monotonicMillis());
    }

    /** How long workers may keep a finished session for a next turn; 0: not at all. */
    int restMillis() {
        return pool.restingSessionMillis();
    }

    /** Counts what a generation delivers. */
    GenerationMeter meter(String account, GenerateRequest request) {
        return new GenerationMeter(pool.usage(), account, request);
    }

    Time time() {
        return time;
    }

    AdmissionController admission() {
        return admission;
    }

    SessionSizer sizer() {
        return sizer;
    }

    RouteSelector routes() {
        return pool.routes();
    }

    /** Where a stage is dialled, {@code host:port}: for a relayed one, a door of this process. */
    String address(RouteStage stage) {
        return RelayEndpoint.read(stage.endpoint())
                .flatMap(relayed -> pool.relayDoor(relayed.workerId()))
                .map(door -> door.getAddress().getHostAddress() + ":" + door.getPort())
                .orElse(stage.endpoint());
    }

    RouteRepairer repairs() {
        return pool.repairs();
    }

    RepairTracker repairLog() {
        return pool.repairLog();
    }

    void modelFailed(String modelId, String cause) {
        pool.modelFailed(modelId, cause);
    }

    void modelResponded(String modelId) {
        pool.modelResponded(modelId);
    }

    GatewayTimeouts patience() {
        return patience;
    }

    HeadChannels heads() {
        return heads;
    }

    ScheduledExecutorService timer() {
        return timer;
    }

    /** Takes nothing new, lets what runs go on for a while, then ends it. */
    @Override
    public void close() {
        closing = true;
        admission.close();
        signalIfDrained();
        try {
            // Real time, so that closing also ends on a paused clock.
            var _ = drained.await(patience.drainMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        for (GenerationRun run : running) {
            run.leave(
                    Problem.of(
                            Problem.Kind.NOT_LEADER,
                            "The coordinator stopped in the middle of the answer; ask again."));
        }
        heads.close();
        timer.shutdownNow();
    }
}
