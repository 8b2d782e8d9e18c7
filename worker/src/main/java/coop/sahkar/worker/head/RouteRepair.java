package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * The state machine with which a head repairs its route: it requests a new route, retries with
 * backoff, and switches to it. Pure: time is an argument and actions are returned.
 *
 * <pre>
 * HEALTHY     ─ worker lost ────────────► REQUESTING
 * REQUESTING  ─ route found ────────────► HEALTHY (reopen; epoch + 1)
 * REQUESTING  ─ route has a lost worker ► REQUESTING (retry at once)
 * REQUESTING  ─ no route now ───────────► BACKING_OFF
 * BACKING_OFF ─ backoff elapsed ────────► REQUESTING
 * REQUESTING  ─ search timed out ───────► GIVEN_UP
 * </pre>
 *
 * <p>The search times out after {@link #SEARCH_TIMEOUT_NANOS}. A worker that is about to leave
 * keeps working, so the route stays usable while a replacement is requested proactively. If there
 * is none, the request is repeated at the worker's next notice. A loss in the meantime turns the
 * proactive request into a repair.
 */
public final class RouteRepair {
    /** How long to search for a new route. */
    static final long SEARCH_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** A coordinator that does not reply within this time is assumed to have no route. */
    static final long REPLY_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** How long a lost worker is excluded from new routes; it may have recovered afterwards. */
    static final long EXCLUSION_NANOS = TimeUnit.SECONDS.toNanos(5);

    /**
     * The exclusion time when no route exists without the worker; it is used again if coordinators
     * still see it. With several simultaneous failures, the wrong worker can be blamed.
     */
    static final long SHORT_EXCLUSION_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The first delay between two requests; doubles each time. */
    static final long INITIAL_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    static final long MAX_BACKOFF_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** The generation fails after this many repairs without a completed round trip. */
    static final int MAX_REPAIRS_WITHOUT_PROGRESS = 8;

    private enum State {
        /** No worker of the route is known to be lost. */
        HEALTHY,
        /** Waiting for a coordinator's reply. */
        REQUESTING,
        /** No route was available; waiting to retry. */
        BACKING_OFF,
        /** No route was found and the generation has failed. */
        GIVEN_UP
    }

    /** An action for the engine to perform. */
    public sealed interface Action {}

    /** Do nothing. */
    public record NoAction() implements Action {}

    /** Request the route that succeeds {@code newest}. */
    public record RequestRoute(SealedTicket newest, Set<String> lost, Problem cause)
            implements Action {}

    /** Open the ring along {@code next}. */
    public record Reopen(SealedTicket next, long repairNanos) implements Action {}

    /** Fail the generation. */
    public record GiveUp(Problem problem, String workerId, boolean noSpareRoute)
            implements Action {}

    private static final NoAction NO_ACTION = new NoAction();

    private final int timeoutFactor;
    private final TreeMap<String, Long> lostNanos = new TreeMap<>();
    private final TreeMap<String, Long> leavingNanos = new TreeMap<>();
    private SealedTicket current;
    private SealedTicket newest;
    private State state = State.HEALTHY;
    private Problem cause = Problem.of(Problem.Kind.INTERNAL, "");
    private String culprit = "";
    private long startNanos;
    private long timerNanos;
    private long backoffNanos;
    private int repairsWithoutProgress;

    /** Whether a route request has come back empty since the last loss. */
    private boolean requestFailed;

    /** Whether the pending request only replaces a leaving worker; the route still works. */
    private boolean proactive;

    /**
     * Creates the state for a newly opened route.
     *
     * @param timeoutFactor multiplies the timeouts for a coordinator's reply and for a leaving
     *     worker's next notice, but not the search for a route
     */
    public RouteRepair(SealedTicket route, int timeoutFactor) {
        this.timeoutFactor = timeoutFactor;
        this.current = route;
        this.newest = route;
    }

    /** True while a broken route is being repaired. */
    public boolean isInProgress() {
        return !proactive && (state == State.REQUESTING || state == State.BACKING_OFF);
    }

    /** Records a completed round trip, which proves that the route works. */
    public void onProgress() {
        repairsWithoutProgress = 0;
    }

    /**
     * Handles the loss of a worker. If it is the head's own worker, which also serves a later
     * stage, only another head can continue, so the repair gives up at once and leaves the time for
     * that search.
     */
    public Action onWorkerLost(String workerId, Problem problem, long nowNanos) {
        lostNanos.put(workerId, nowNanos);
        if ((state != State.HEALTHY && !proactive) || !routeContains(current, workerId)) {
            return NO_ACTION;
        }
        begin(workerId, problem, nowNanos);
        if (isHead(workerId) || ++repairsWithoutProgress > MAX_REPAIRS_WITHOUT_PROGRESS) {
            return giveUp(problem, false);
        }
        if (proactive) {
            proactive = false; // the pending reply decides whether another request is needed
            return NO_ACTION;
        }
        return requestRoute(nowNanos);
    }

    /** Replaces workers that will leave; they keep working until the session has moved. */
    public Action onWorkersLeaving(Set<String> workerIds, long nowNanos) {
        workerIds.forEach(worker -> leavingNanos.put(worker, nowNanos));
        // The receiver of the event stream migrates away from a leaving head.
        String workerId =
                workerIds.stream()
                        .filter(worker -> routeContains(current, worker) && !isHead(worker))
                        .findFirst()
                        .orElse(null);
        if (state != State.HEALTHY || workerId == null) {
            return NO_ACTION;
        }
        String message = "Worker %s is leaving.".formatted(workerId);
        begin(workerId, Problem.of(Problem.Kind.WORKER_LOST, message), nowNanos);
        proactive = true;
        return requestRoute(nowNanos);
    }

    private void begin(String workerId, Problem problem, long nowNanos) {
        cause = problem;
        culprit = workerId;
        startNanos = nowNanos;
        backoffNanos = INITIAL_BACKOFF_NANOS;
        requestFailed = false;
    }

    /** Handles the coordinator's reply to a route request. */
    public Action onReply(RerouteResult reply, long nowNanos) {
        if (state != State.REQUESTING) {
            return NO_ACTION;
        }
        return switch (reply) {
            case RerouteResult.Found(SealedTicket next) -> onRouteFound(next, nowNanos);
            case RerouteResult.Unavailable(Problem problem) -> onNoRoute(problem, nowNanos);
            case RerouteResult.NeedsNewHead(Problem problem) ->
                    proactive ? keepCurrentRoute() : giveUp(cause.withoutRoute(problem), true);
            case RerouteResult.Rejected(Problem problem) ->
                    proactive ? keepCurrentRoute() : giveUp(cause.withoutRoute(problem), false);
        };
    }

    /** Handles reply timeouts and retries; called periodically. */
    public Action tick(long nowNanos) {
        return switch (state) {
            case HEALTHY, GIVEN_UP -> NO_ACTION;
            case REQUESTING ->
                    nowNanos - timerNanos < timeoutFactor * REPLY_TIMEOUT_NANOS
                            ? NO_ACTION
                            : onNoRoute(
                                    Problem.of(Problem.Kind.NOT_LEADER, "No coordinator replied."),
                                    nowNanos);
            case BACKING_OFF -> nowNanos - timerNanos < 0 ? NO_ACTION : requestRoute(nowNanos);
        };
    }

    private Action onRouteFound(SealedTicket next, long nowNanos) {
        if (next.ticket().epoch() <= newest.ticket().epoch()) {
            return NO_ACTION; // stale reply to an earlier request
        }
        newest = next;
        Set<String> lost = excludedWorkers(nowNanos);
        if (lost.stream().anyMatch(worker -> routeContains(next, worker))) {
            if (proactive) {
                return keepCurrentRoute();
            }
            return nowNanos - startNanos < SEARCH_TIMEOUT_NANOS
                    ? requestRoute(nowNanos)
                    : giveUp(cause, true);
        }
        state = State.HEALTHY;
        proactive = false;
        current = next;
        return new Reopen(next, nowNanos - startNanos);
    }

    /** Keeps the working route because no replacement is available. */
    private NoAction keepCurrentRoute() {
        state = State.HEALTHY;
        proactive = false;
        return NO_ACTION;
    }

    private Action onNoRoute(Problem problem, long nowNanos) {
        if (proactive) {
            return keepCurrentRoute();
        }
        if (nowNanos - startNanos >= SEARCH_TIMEOUT_NANOS) {
            return giveUp(cause.withoutRoute(problem), true);
        }
        state = State.BACKING_OFF;
        requestFailed = true;
        timerNanos = nowNanos + backoffNanos;
        backoffNanos = Math.min(2 * backoffNanos, MAX_BACKOFF_NANOS);
        return NO_ACTION;
    }

    private Action requestRoute(long nowNanos) {
        state = State.REQUESTING;
        timerNanos = nowNanos;
        return new RequestRoute(newest, excludedWorkers(nowNanos), cause);
    }

    private GiveUp giveUp(Problem problem, boolean noSpareRoute) {
        state = State.GIVEN_UP;
        return new GiveUp(problem, culprit, noSpareRoute);
    }

    private Set<String> excludedWorkers(long nowNanos) {
        long exclusionNanos = requestFailed ? SHORT_EXCLUSION_NANOS : EXCLUSION_NANOS;
        lostNanos.values().removeIf(since -> nowNanos - since >= exclusionNanos);
        leavingNanos
                .values()
                .removeIf(since -> nowNanos - since >= timeoutFactor * EXCLUSION_NANOS);
        Set<String> excluded = new TreeSet<>(lostNanos.keySet());
        if (proactive) {
            excluded.addAll(leavingNanos.keySet());
        }
        return excluded;
    }

    private boolean isHead(String workerId) {
        return current.ticket().head().workerId().equals(workerId);
    }

    private static boolean routeContains(SealedTicket sealed, String workerId) {
        return sealed.ticket().stages().stream()
                .map(RouteStage::workerId)
                .anyMatch(workerId::equals);
    }
}
