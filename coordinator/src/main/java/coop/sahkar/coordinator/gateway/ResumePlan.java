package coop.sahkar.coordinator.gateway;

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
 * What one generation needs to survive the loss of a worker: the tokens committed so far, the text
 * delivered, the workers to avoid, and the rules for another try. No I/O and no clock; owned by one
 * thread.
 *
 * <p>The rules: while no token comes, a generation may lose {@link #MAX_ATTEMPTS} workers, since it
 * may be what kills them. The same ones are tried again until the time for healing is over: a
 * machine that is busy, or changes its parts, fails several tries within a moment. A lost worker is
 * avoided for a while. A route that cannot be drawn is looked for again until the time for finding
 * a spare is over, or, where the pool is on its way to serve the model again, that for healing. A
 * head that found no route for itself has spent the first of these; from then on another may have
 * the session. A first request that finds no route, or only full workers, is refused at once.
 *
 * <p>A {@linkplain ComputeFaults compute fault} does not go away by waiting. Its worker is avoided
 * for the rest of the generation, which fails as soon as no other route exists, or with its {@link
 * #MAX_ATTEMPTS}th fault.
 */
public final class ResumePlan {
    /** Workers lost in a row while no token comes; also how many tries need no pause. */
    static final int MAX_ATTEMPTS = 3;

    /** Repairs of one head that may have gone unheard when it is lost. */
    static final int UNHEARD_REPAIRS = 16;

    /** The longest pause between two looks for a route. */
    static final int MAX_PAUSE_MILLIS = 1_000;

    /** What to do after a failure. */
    public sealed interface Decision {
        /** Draw a route after a pause. */
        record Retry(int pauseMillis) implements Decision {}

        /** Tell the reader. */
        record GiveUp(Problem problem) implements Decision {}
    }

    /** What to do with an event of a head. */
    public sealed interface EventAction {
        /** Pass it to the reader. */
        record Forward(GenerationEvent event) implements EventAction {}

        /** The reader knows it already. */
        record Drop() implements EventAction {}

        /** The head broke the protocol: its event contradicts what was committed. */
        record Violation(String sentence) implements EventAction {}
    }

    private final GatewayTimeouts patience;
    private final TreeMap<String, Long> lostAtMillis = new TreeMap<>();
    private final Set<String> lostSinceToken = new TreeSet<>();
    private final Set<String> faultyWorkers = new TreeSet<>();
    private final List<Integer> committed = new ArrayList<>();
    private @Nullable Ticket ticket;
    private @Nullable Problem loss;
    private @Nullable String computeFault;
    private int computeFaults;
    private long deliveredBytes;
    private long lossMillis;
    private long firstFailureMillis;
    private int failures;
    private int turn;
    private int unheardRepairs = UNHEARD_REPAIRS;
    private int pauseMillis;
    private boolean headWithoutSpare;
    private int promptTokens = -1;
    private boolean startedPassed;
    private boolean heardTokens;

    /** A generation that has no route yet. */
    public ResumePlan(GatewayTimeouts patience) {
        this.patience = patience;
        this.pauseMillis = patience.pauseMillis();
    }

    /**
     * A generation whose coordinator was lost, behind what its reader has.
     *
     * @param before the right to a route of its session
     * @param nowMillis from now on another route is looked for
     */
    public static ResumePlan goingOn(
            GatewayTimeouts patience, Resume resume, Ticket before, long nowMillis) {
        ResumePlan plan = new ResumePlan(patience);
        plan.ticket = before;
        plan.turn = Math.clamp(resume.getPoint().getTurn(), 1, before.epoch());
        plan.committed.addAll(resume.getCommittedList());
        plan.deliveredBytes = Math.max(0, resume.getDeliveredBytes());
        plan.unheardRepairs = UNHEARD_REPAIRS * Math.max(1, resume.getAttempt());
        plan.loss = Problems.lost("The coordinator was lost.");
        plan.lossMillis = nowMillis;
        return plan;
    }

    /** Number of the newest route; 0 before the first. */
    int epoch() {
        return ticket == null ? 0 : ticket.epoch();
    }

    /**
     * Number of the route for another head. It leaves room for repairs that the head before made
     * and nobody heard of: stages keep to the highest number they know.
     */
    public int nextEpoch() {
        return epoch() + unheardRepairs;
    }

    /** Number of the request's first route: 1 unless a chat goes on in its session. */
    public int turn() {
        return turn;
    }

    /** The session to go on with, null before the first route. */
    @Nullable SessionId session() {
        return ticket == null ? null : ticket.session();
    }

    /** The right to the newest route; null before the first. */
    public @Nullable Ticket ticket() {
        return ticket;
    }

    /** The stages of the newest route; none before the first. */
    List<RouteStage> route() {
        return ticket == null ? List.of() : ticket.stages();
    }

    /** Workers the next route must not use. */
    public Set<String> avoid(long nowMillis) {
        Set<String> avoid = new TreeSet<>(faultyWorkers);
        lostAtMillis.forEach((worker, at) -> {
            if (nowMillis - at < patience.returnMillis()) {
                avoid.add(worker);
            }
        });
        return avoid;
    }

    /** Tokens committed after the prompt, in order. */
    public List<Integer> committed() {
        return Collections.unmodifiableList(committed);
    }

    /** UTF-8 bytes of text passed to the reader. */
    public long deliveredBytes() {
        return deliveredBytes;
    }

    /** Whether a token was committed. */
    boolean hasTokens() {
        return !committed.isEmpty();
    }

    /** Whether the present head still computes the prompt: it may be silent for longer. */
    public boolean prefilling() {
        return !heardTokens;
    }

    /** A route was drawn and its head is about to be asked. */
    public void drawn(Ticket route) {
        turn = ticket == null ? route.epoch() : turn;
        ticket = route;
        unheardRepairs = UNHEARD_REPAIRS;
        headWithoutSpare = false;
        promptTokens = -1;
        heardTokens = false;
    }

    /** Judges an event that is not the last one. */
    public EventAction take(GenerationEvent event) {
        return switch (event.getEventCase()) {
            case STARTED -> takeStarted(event);
            case PREFILLED -> new EventAction.Forward(event);
            case REROUTED -> takeRerouted(event.getRerouted());
            case LEAVING -> new EventAction.Drop();
            case DELTA -> takeDelta(event, event.getDelta());
            case FINISHED, FAILED, EVENT_NOT_SET ->
                    new EventAction.Violation("sent an event without content");
        };
    }

    private EventAction takeStarted(GenerationEvent event) {
        if (promptTokens >= 0) {
            return new EventAction.Violation("began one generation twice");
        }
        promptTokens = event.getStarted().getPromptTokens();
        if (startedPassed) {
            return new EventAction.Drop();
        }
        startedPassed = true;
        return new EventAction.Forward(event);
    }

    private EventAction takeRerouted(Rerouted rerouted) {
        Ticket now = ticket;
        if (now == null || rerouted.getEpoch() <= now.epoch()) {
            return new EventAction.Violation("went back to an older route");
        }
        try {
            ticket =
                    new Ticket(
                            now.session(),
                            rerouted.getEpoch(),
                            now.modelId(),
                            now.blockCount(),
                            rerouted.getRouteList().stream().map(Wire::fromWire).toList(),
                            now.account(),
                            now.maxPositions(),
                            now.expiresAtMillis(),
                            now.generation(),
                            now.extendedSampling());
        } catch (IllegalArgumentException e) {
            return new EventAction.Violation("went over to a route that is none");
        }
        return new EventAction.Drop();
    }

    private EventAction takeDelta(GenerationEvent event, Delta delta) {
        if (promptTokens < 0 || ticket == null) {
            return new EventAction.Violation("sent tokens before it began");
        }
        int expected = promptTokens + committed.size();
        if (delta.getTokensCount() > 0 && delta.getPosition() != expected) {
            return new EventAction.Violation(
                    "sent tokens from position %d where %d was due"
                            .formatted(delta.getPosition(), expected));
        }
        if (expected + delta.getTokensCount() > ticket.maxPositions()) {
            return new EventAction.Violation("sent more tokens than its ticket allows");
        }
        heardTokens = true;
        failures = 0;
        lostSinceToken.clear();
        committed.addAll(delta.getTokensList());
        deliveredBytes += delta.getText().getBytes(StandardCharsets.UTF_8).length;
        return new EventAction.Forward(event);
    }

    /** The last event as the reader should see it: counts cover every head that took part. */
    public Finished finish(Finished finished) {
        return finished.getCompletionTokens() >= committed.size()
                ? finished
                : finished.toBuilder().setCompletionTokens(committed.size()).build();
    }

    /**
     * A head failed, or reported that a worker behind it did.
     *
     * @param problem what happened
     * @param worker id of the worker at fault
     */
    public Decision failed(Problem problem, String worker, long nowMillis) {
        if (ComputeFaults.matches(problem)) {
            return computeFailed(problem.message(), worker, nowMillis);
        }
        if (!problem.kind().retryable()) {
            return new Decision.GiveUp(problem);
        }
        computeFault = null;
        loss = problem;
        lossMillis = nowMillis;
        lostAtMillis.put(worker, nowMillis);
        pauseMillis = patience.pauseMillis();
        boolean full = problem.kind() == Problem.Kind.OVERLOADED;
        boolean forTheQueue = full && !hasTokens(); // which has a patience of its own
        if (failures++ == 0 || forTheQueue) {
            firstFailureMillis = nowMillis;
        }
        if (!full) {
            lostSinceToken.add(worker);
        }
        if (failures < MAX_ATTEMPTS) {
            return new Decision.Retry(0);
        }
        boolean hopeless =
                lostSinceToken.size() >= MAX_ATTEMPTS
                        || forTheQueue
                        || nowMillis - firstFailureMillis >= patience.healingMillis();
        return hopeless ? new Decision.GiveUp(problem) : new Decision.Retry(MAX_PAUSE_MILLIS);
    }

    private Decision computeFailed(String cause, String worker, long nowMillis) {
        faultyWorkers.add(worker);
        computeFault = cause;
        loss = Problems.lost(cause); // reported if the other workers stay full
        lossMillis = nowMillis;
        pauseMillis = patience.pauseMillis();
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
     * A head looked for a route that begins at itself, for as long as is sensible, and found none.
     *
     * @param worker id of the worker whose loss began it
     */
    public Decision withoutSpare(Problem problem, String worker, long nowMillis) {
        Decision next = failed(problem, worker, nowMillis);
        headWithoutSpare = true;
        lossMillis = nowMillis - patience.spareMillis();
        return next;
    }

    /** Whether the head of the newest route found no other for itself. */
    public boolean headWithoutSpare() {
        return headWithoutSpare;
    }

    /**
     * No route could be drawn.
     *
     * @param healing whether the pool is on its way to serve the model again
     */
    public Decision noRoute(Problem problem, boolean healing, long nowMillis) {
        Problem before = loss;
        if (before == null || !problem.kind().retryable()) {
            return new Decision.GiveUp(problem);
        }
        if (computeFault != null && problem.kind() == Problem.Kind.MODEL_INCOMPLETE) {
            return failedOnEveryRoute();
        }
        boolean wait = before.kind() != Problem.Kind.OVERLOADED || hasTokens();
        int most =
                healing && computeFault == null ? patience.healingMillis() : patience.spareMillis();
        if (!wait || nowMillis - lossMillis >= most) {
            return new Decision.GiveUp(before.withoutRoute(problem));
        }
        int pause = pauseMillis;
        pauseMillis = Math.min(2 * pause, MAX_PAUSE_MILLIS);
        return new Decision.Retry(pause);
    }

    /** A repair of the session is over, if the route is not the first of its turn. */
    void tellRepaired(RepairTracker log) {
        Ticket newest = ticket();
        if (newest != null && epoch() > turn()) {
            log.finished(newest.session(), epoch());
        }
    }

    /** The generation is over. */
    void tellEnded(RepairTracker log, boolean well) {
        Ticket newest = ticket();
        if (newest != null) {
            log.ended(newest.session(), well);
        }
    }
}
