package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Resume;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The state and retry policy with which one generation survives the loss of a worker: the committed
 * tokens, the delivered text and the workers to avoid. No I/O and no clock; confined to one thread.
 *
 * <p>Between two tokens, a generation may lose at most {@link #MAX_ATTEMPTS} distinct workers,
 * because it may be what crashes them. The same workers are retried until the recovery timeout,
 * because a machine that is busy or is changing its shards can fail several attempts in quick
 * succession. A lost worker is avoided for a while.
 *
 * <p>If no route exists, routing is retried until the reroute timeout, or until the recovery
 * timeout while the pool is restoring the model's coverage. A head that found no route starting at
 * itself has used up the reroute timeout; another head may then take over the session. A new
 * request that finds no route, or only full workers, is rejected immediately.
 *
 * <p>A {@linkplain ComputeFaults compute fault} does not go away by waiting. Its worker is avoided
 * for the rest of the generation, which fails as soon as no other route exists, or with its {@link
 * #MAX_ATTEMPTS}th fault.
 */
public final class ResumePlan {
    /**
     * The limit on workers lost between two tokens; also the number of attempts without backoff.
     */
    public static final int MAX_ATTEMPTS = 3;

    /** How many repairs a lost head may have made without the gateway seeing them. */
    public static final int UNSEEN_REPAIRS = 16;

    /** The longest delay between routing attempts. */
    public static final int MAX_BACKOFF_MILLIS = 1_000;

    /** What to do after a failure. */
    public sealed interface Decision {
        /** Select another route after a delay. */
        record Retry(int backoffMillis) implements Decision {}

        /** Report the problem to the client. */
        record GiveUp(Problem problem) implements Decision {}
    }

    /** What to do with an event from a head. */
    public sealed interface EventAction {
        /** Forward the event to the client. */
        record Forward(GenerationEvent event) implements EventAction {}

        /** Drop the event; the client does not need it. */
        record Drop() implements EventAction {}

        /** The head violated the protocol: its event contradicts what was committed. */
        record Violation(String message) implements EventAction {}
    }

    private final GatewayTimeouts timeouts;
    private final TreeMap<String, Long> lostAtMillis = new TreeMap<>();
    private final Set<String> lostSinceToken = new TreeSet<>();
    private final Set<String> faultyWorkers = new TreeSet<>();
    private final List<Integer> committed = new ArrayList<>();
    private @Nullable Ticket ticket;
    private @Nullable Problem lastFailure;
    private @Nullable String computeFault;
    private int computeFaults;
    private long deliveredBytes;
    private long lastFailureMillis;
    private long firstFailureMillis;
    private int failures;
    private int firstEpoch;
    private int unseenRepairs = UNSEEN_REPAIRS;
    private int backoffMillis;
    private boolean headFoundNoRoute;
    private int promptTokens = -1;
    private boolean startForwarded;
    private boolean receivedTokens;

    /** Creates the plan of a generation that has no route yet. */
    public ResumePlan(GatewayTimeouts timeouts) {
        this.timeouts = timeouts;
        this.backoffMillis = timeouts.backoffMillis();
    }

    /**
     * Creates the plan of a generation whose coordinator was lost, resuming after what the client
     * has received.
     *
     * @param previous a ticket of its session
     * @param nowMillis when the search for another route starts
     */
    public static ResumePlan resuming(
            GatewayTimeouts timeouts, Resume resume, Ticket previous, long nowMillis) {
        ResumePlan plan = new ResumePlan(timeouts);
        plan.ticket = previous;
        plan.firstEpoch = Math.clamp(resume.getPoint().getTurn(), 1, previous.epoch());
        plan.committed.addAll(resume.getCommittedList());
        plan.deliveredBytes = Math.max(0, resume.getDeliveredBytes());
        plan.unseenRepairs = UNSEEN_REPAIRS * Math.max(1, resume.getAttempt());
        plan.lastFailure = Problems.workerLost("The coordinator was lost.");
        plan.lastFailureMillis = nowMillis;
        return plan;
    }

    /** The epoch of the latest route; 0 before the first. */
    int epoch() {
        return ticket == null ? 0 : ticket.epoch();
    }

    /**
     * The epoch for a route with a new head. It skips epochs that the previous head may have used
     * for unseen repairs, because stages accept only the highest epoch they know.
     */
    public int nextEpoch() {
        return epoch() + unseenRepairs;
    }

    /** The epoch of this request's first route: 1 unless a chat continues a cached session. */
    public int firstEpoch() {
        return firstEpoch;
    }

    /** The session id; null before the first route. */
    @Nullable SessionId session() {
        return ticket == null ? null : ticket.session();
    }

    /** The ticket of the latest route; null before the first. */
    public @Nullable Ticket ticket() {
        return ticket;
    }

    /** The stages of the latest route; empty before the first. */
    List<RouteStage> route() {
        return ticket == null ? List.of() : ticket.stages();
    }

    /** Workers the next route must not use. */
    public Set<String> workersToAvoid(long nowMillis) {
        Set<String> avoid = new TreeSet<>(faultyWorkers);
        lostAtMillis.forEach((worker, lostAt) -> {
            if (nowMillis - lostAt < timeouts.avoidWorkerMillis()) {
                avoid.add(worker);
            }
        });
        return avoid;
    }

    /** Tokens committed after the prompt, in order. */
    public List<Integer> committed() {
        return Collections.unmodifiableList(committed);
    }

    /** UTF-8 bytes of text delivered to the client. */
    public long deliveredBytes() {
        return deliveredBytes;
    }

    /** Whether a token was committed. */
    boolean hasTokens() {
        return !committed.isEmpty();
    }

    /** True while the current head is processing the prompt and so has a longer timeout. */
    public boolean isPrefilling() {
        return !receivedTokens;
    }

    /** Records a new route whose head is about to be called. */
    public void onRoute(Ticket route) {
        firstEpoch = ticket == null ? route.epoch() : firstEpoch;
        ticket = route;
        unseenRepairs = UNSEEN_REPAIRS;
        headFoundNoRoute = false;
        promptTokens = -1;
        receivedTokens = false;
    }

    /** Validates and records a non-final event. */
    public EventAction onEvent(GenerationEvent event) {
        return switch (event.getEventCase()) {
            case STARTED -> onStarted(event);
            case PREFILLED -> new EventAction.Forward(event);
            case REROUTED -> onRerouted(event.getRerouted());
            case LEAVING -> new EventAction.Drop();
            case DELTA -> onDelta(event, event.getDelta());
            case FINISHED, FAILED, EVENT_NOT_SET ->
                    new EventAction.Violation("sent an event without content");
        };
    }

    private EventAction onStarted(GenerationEvent event) {
        if (promptTokens >= 0) {
            return new EventAction.Violation("started one generation twice");
        }
        promptTokens = event.getStarted().getPromptTokens();
        if (startForwarded) {
            return new EventAction.Drop();
        }
        startForwarded = true;
        return new EventAction.Forward(event);
    }

    private EventAction onRerouted(Rerouted rerouted) {
        Ticket current = ticket;
        if (current == null || rerouted.getEpoch() <= current.epoch()) {
            return new EventAction.Violation("went back to an older route");
        }
        try {
            ticket =
                    new Ticket(
                            current.session(),
                            rerouted.getEpoch(),
                            current.modelId(),
                            current.blockCount(),
                            rerouted.getRouteList().stream().map(Wire::fromWire).toList(),
                            current.account(),
                            current.maxPositions(),
                            current.expiresAtMillis(),
                            current.generation(),
                            current.extendedSampling());
        } catch (IllegalArgumentException e) {
            return new EventAction.Violation("switched to an invalid route");
        }
        return new EventAction.Drop();
    }

    private EventAction onDelta(GenerationEvent event, Delta delta) {
        if (promptTokens < 0 || ticket == null) {
            return new EventAction.Violation("sent tokens before the start event");
        }
        int expected = promptTokens + committed.size();
        if (delta.getTokensCount() > 0 && delta.getPosition() != expected) {
            return new EventAction.Violation(
                    "sent tokens from position %d where %d was expected"
                            .formatted(delta.getPosition(), expected));
        }
        if (expected + delta.getTokensCount() > ticket.maxPositions()) {
            return new EventAction.Violation("sent more tokens than its ticket allows");
        }
        receivedTokens = true;
        failures = 0;
        lostSinceToken.clear();
        committed.addAll(delta.getTokensList());
        deliveredBytes += delta.getText().getBytes(StandardCharsets.UTF_8).length;
        return new EventAction.Forward(event);
    }

    /** Adjusts the final event so that its token count covers every head that took part. */
    public Finished finish(Finished finished) {
        return finished.getCompletionTokens() >= committed.size()
                ? finished
                : finished.toBuilder().setCompletionTokens(committed.size()).build();
    }

    /**
     * Handles a failure of the head, or of a downstream worker that the head reported.
     *
     * @param problem what happened
     * @param worker the id of the failed worker
     */
    public Decision onFailure(Problem problem, String worker, long nowMillis) {
        if (ComputeFaults.matches(problem)) {
            return onComputeFault(problem.message(), worker, nowMillis);
        }
        if (!problem.kind().retryable()) {
            return new Decision.GiveUp(problem);
        }
        computeFault = null;
        lastFailure = problem;
        lastFailureMillis = nowMillis;
        lostAtMillis.put(worker, nowMillis);
        backoffMillis = timeouts.backoffMillis();
        boolean full = problem.kind() == Problem.Kind.OVERLOADED;
        boolean requeueable = full && !hasTokens(); // the admission queue has its own timeout
        if (failures++ == 0 || requeueable) {
            firstFailureMillis = nowMillis;
        }
        if (!full) {
            lostSinceToken.add(worker);
        }
        if (failures < MAX_ATTEMPTS) {
            return new Decision.Retry(0);
        }
        boolean giveUp =
                lostSinceToken.size() >= MAX_ATTEMPTS
                        || requeueable
                        || nowMillis - firstFailureMillis >= timeouts.recoveryMillis();
        return giveUp ? new Decision.GiveUp(problem) : new Decision.Retry(MAX_BACKOFF_MILLIS);
    }

    private Decision onComputeFault(String cause, String worker, long nowMillis) {
        faultyWorkers.add(worker);
        computeFault = cause;
        lastFailure = Problems.workerLost(cause); // reported if the other workers stay full
        lastFailureMillis = nowMillis;
        backoffMillis = timeouts.backoffMillis();
        return ++computeFaults < MAX_ATTEMPTS ? new Decision.Retry(0) : failedOnEveryRoute();
    }

    private Decision failedOnEveryRoute() {
        return new Decision.GiveUp(
                ComputeFaults.of(
                        "The model failed on every route tried. Ask the pool's operator to check the model file and these workers: %s. Cause: %s"
                                .formatted(String.join(", ", faultyWorkers), computeFault)));
    }

    /** The cause of the last failure if that was a compute fault; otherwise null. */
    @Nullable String computeFault() {
        return computeFault;
    }

    /**
     * Handles a head that timed out looking for a replacement route starting at itself.
     *
     * @param worker the id of the worker whose loss started the search
     */
    public Decision onHeadFoundNoRoute(Problem problem, String worker, long nowMillis) {
        Decision decision = onFailure(problem, worker, nowMillis);
        headFoundNoRoute = true;
        lastFailureMillis = nowMillis - timeouts.rerouteMillis();
        return decision;
    }

    /** True if the current head found no replacement route starting at itself. */
    public boolean headFoundNoRoute() {
        return headFoundNoRoute;
    }

    /**
     * Handles a failed routing attempt.
     *
     * @param recovering whether the pool is restoring the model's coverage
     */
    public Decision onNoRoute(Problem problem, boolean recovering, long nowMillis) {
        Problem previous = lastFailure;
        if (previous == null || !problem.kind().retryable()) {
            return new Decision.GiveUp(problem);
        }
        if (computeFault != null && problem.kind() == Problem.Kind.MODEL_INCOMPLETE) {
            return failedOnEveryRoute();
        }
        boolean shouldWait = previous.kind() != Problem.Kind.OVERLOADED || hasTokens();
        int timeoutMillis =
                recovering && computeFault == null
                        ? timeouts.recoveryMillis()
                        : timeouts.rerouteMillis();
        if (!shouldWait || nowMillis - lastFailureMillis >= timeoutMillis) {
            return new Decision.GiveUp(previous.withoutRoute(problem));
        }
        int delayMillis = backoffMillis;
        backoffMillis = Math.min(2 * delayMillis, MAX_BACKOFF_MILLIS);
        return new Decision.Retry(delayMillis);
    }

    /** Reports a finished repair, unless the route is the request's first. */
    void reportRepaired(RepairTracker log) {
        Ticket current = ticket();
        if (current != null && epoch() > firstEpoch()) {
            log.onFinished(current.session(), epoch());
        }
    }

    void reportEnded(RepairTracker log, boolean succeeded) {
        Ticket current = ticket();
        if (current != null) {
            log.onSessionEnded(current.session(), succeeded);
        }
    }
}
