package coop.sahkar.worker.head;

import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The head's failure detector: notices that a route is silent or slow and identifies the stage at
 * fault. Pure: time is an argument.
 *
 * <p>The silence timeout adapts to the session's own round trips through the ring. When it expires,
 * every stage is probed. A stage that does not reply is lost (stopped process, dead host or broken
 * link). If all reply but one stage's output has not reached the next, it is retransmitted. If it
 * still does not arrive, the link is broken in one direction and the downstream stage counts as
 * lost; if its replacement receives nothing either, the upstream stage does. If all reply and
 * nothing is missing, the route is just slow and the timeout doubles. A stage in the middle of a
 * batch replies from another thread that it is alive, and reports its positions after the batch.
 */
public final class RouteMonitor {
    /** Lower bound of the silence timeout. */
    static final long MIN_SILENCE_NANOS = TimeUnit.MILLISECONDS.toNanos(300);

    /** The silence timeout before any round trip has been measured. */
    static final long INITIAL_SILENCE_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** Upper bound of the silence timeout. */
    static final long MAX_SILENCE_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** The silence timeout as a multiple of the median recent round trip. */
    static final int SILENCE_MEDIAN_FACTOR = 6;

    /** The silence timeout is at least this multiple of the slowest recent round trip. */
    static final int SILENCE_SLOWEST_FACTOR = 2;

    /** Lower bound of the probe timeout; a busy stage replies after its batch. */
    static final long MIN_PROBE_TIMEOUT_NANOS = TimeUnit.MILLISECONDS.toNanos(400);

    /** Upper bound of the probe timeout. */
    static final long MAX_PROBE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** The probe timeout as a multiple of the head's slowest recent batch. */
    static final int PROBE_TIMEOUT_BATCHES = 4;

    /** The probe timeout is at least this many median round trips; slow links delay probes too. */
    static final int PROBE_TIMEOUT_ROUND_TRIPS = 2;

    /** Number of round trips remembered; this many consecutive slow ones make a route slow. */
    static final int ROUND_TRIP_WINDOW = 8;

    /** A round trip is slow if it exceeds the baseline by this factor. */
    static final int SLOWDOWN_FACTOR = 8;

    private static final int NO_STAGE = 0;

    /** The result of a periodic check. */
    public sealed interface Verdict {}

    /** No action is needed. */
    public record Healthy() implements Verdict {}

    /** Probe all stages after the head. */
    public record ProbeAll(int round) implements Verdict {}

    /** Rows may have been lost: feed the unacknowledged ones again. */
    public record Retransmit() implements Verdict {}

    /**
     * Some stages are at fault.
     *
     * @param stages their indexes in the route
     * @param symptom the observed failure, phrased to follow the worker's name
     */
    public record Lost(List<Integer> stages, String symptom) implements Verdict {}

    private static final Healthy HEALTHY = new Healthy();

    private final int timeoutFactor;
    private final ArrayDeque<Long> roundTrips = new ArrayDeque<>();
    private @Nullable ProbeResponse[] replies = new ProbeResponse[0];
    private @Nullable ProbeResponse[] previousReplies = new ProbeResponse[0];
    private long lastProgressNanos;
    private long silentSinceNanos;
    private long probeSentNanos;
    private long baselineNanos;
    private int round;
    private int backoffExponent;
    private int suspect;

    /** The stage last blamed for a broken incoming link; cleared by the next round trip. */
    private int lastUnreachableStage;

    private boolean probing;
    private boolean diagnosingSlowness;
    private boolean allSilentOnce;

    /**
     * Starts monitoring a route with the given number of stages.
     *
     * @param timeoutFactor multiplies all timeouts and the threshold for a slow round trip
     */
    public RouteMonitor(int stages, int timeoutFactor, long nowNanos) {
        this.timeoutFactor = timeoutFactor;
        onRerouted(stages, nowNanos);
    }

    /** Switches to a new route and keeps the round-trip statistics. */
    public void onRerouted(int stages, long nowNanos) {
        replies = new ProbeResponse[stages];
        previousReplies = new ProbeResponse[stages];
        probing = false;
        diagnosingSlowness = false;
        resetSuspicion(nowNanos);
        lastProgressNanos = 0;
    }

    /** True if anything has come through the current route. */
    boolean hasProgressed() {
        return lastProgressNanos != 0;
    }

    /**
     * Keeps the time until the next progress, which the route does not cause, out of the round
     * trips.
     */
    void skipRoundTrip() {
        lastProgressNanos = 0;
    }

    /** Records progress, and takes the time since the last one for a round trip. */
    public void onProgress(long nowNanos) {
        onRoundTrip(nowNanos - lastProgressNanos, nowNanos);
    }

    /** Records a completed round trip, unless it is the route's first, which includes its setup. */
    void onRoundTrip(long nanos, long nowNanos) {
        if (hasProgressed()) {
            roundTrips.addLast(nanos);
            if (roundTrips.size() > ROUND_TRIP_WINDOW) {
                roundTrips.removeFirst();
            }
            if (baselineNanos == 0 && roundTrips.size() == ROUND_TRIP_WINDOW) {
                baselineNanos = medianRoundTripNanos();
            }
        }
        probing &= diagnosingSlowness;
        lastUnreachableStage = NO_STAGE;
        resetSuspicion(nowNanos);
        lastProgressNanos = nowNanos;
    }

    /** Records a stage's probe reply, including the head's own. Ignores replies to older probes. */
    public void onProbeReply(ProbeResponse reply) {
        boolean expected = probing && reply.round() == round && reply.stage() < replies.length;
        if (expected && !(reply.computing() && replies[reply.stage()] != null)) {
            replies[reply.stage()] = reply;
        }
    }

    /**
     * Checks the route; called periodically.
     *
     * @param batchNanos the head's slowest recent batch; a probe reply may have to wait for a batch
     */
    public Verdict tick(long nowNanos, long batchNanos) {
        if (replies.length < 2) {
            return HEALTHY;
        }
        if (probing) {
            boolean allReplied = Arrays.stream(replies).allMatch(this::isSufficient);
            return allReplied || nowNanos - probeSentNanos >= probeTimeoutNanos(batchNanos)
                    ? diagnose(nowNanos, probeTimeoutNanos(batchNanos))
                    : HEALTHY;
        }
        if (nowNanos - silentSinceNanos >= silenceTimeoutNanos()) {
            return probe(nowNanos);
        }
        if (isSlow()) {
            diagnosingSlowness = true;
            return probe(nowNanos);
        }
        return HEALTHY;
    }

    /**
     * Finding a slow stage needs batch timings, which a busy stage reports only after its batch.
     */
    private boolean isSufficient(@Nullable ProbeResponse reply) {
        return reply != null && !(diagnosingSlowness && reply.computing());
    }

    /** The current silence timeout, including backoff. */
    long silenceTimeoutNanos() {
        long slowest = roundTrips.stream().mapToLong(Long::longValue).max().orElse(0);
        long scaled =
                Math.max(
                        SILENCE_MEDIAN_FACTOR * medianRoundTripNanos(),
                        SILENCE_SLOWEST_FACTOR * slowest);
        long adaptive =
                roundTrips.isEmpty() ? INITIAL_SILENCE_NANOS : Math.max(MIN_SILENCE_NANOS, scaled);
        return timeoutFactor * Math.min(MAX_SILENCE_NANOS, adaptive << backoffExponent);
    }

    /** The median of the recent round trips; 0 before the first. */
    long medianRoundTripNanos() {
        return roundTrips.stream().sorted().skip(roundTrips.size() / 2).findFirst().orElse(0L);
    }

    private long probeTimeoutNanos(long batchNanos) {
        long estimate =
                Math.max(
                        PROBE_TIMEOUT_BATCHES * batchNanos,
                        PROBE_TIMEOUT_ROUND_TRIPS * medianRoundTripNanos());
        return timeoutFactor
                * Math.clamp(estimate, MIN_PROBE_TIMEOUT_NANOS, MAX_PROBE_TIMEOUT_NANOS);
    }

    private boolean isSlow() {
        long slowNanos =
                timeoutFactor * Math.max(MIN_SILENCE_NANOS, SLOWDOWN_FACTOR * baselineNanos);
        return baselineNanos > 0
                && roundTrips.size() == ROUND_TRIP_WINDOW
                && roundTrips.stream().allMatch(roundTrip -> roundTrip > slowNanos);
    }

    private ProbeAll probe(long nowNanos) {
        probing = true;
        probeSentNanos = nowNanos;
        replies = new ProbeResponse[replies.length];
        return new ProbeAll(++round);
    }

    private Verdict diagnose(long nowNanos, long waitedNanos) {
        probing = false;
        silentSinceNanos = nowNanos;
        List<Integer> silent = new ArrayList<>();
        for (int stage = 1; stage < replies.length; stage++) {
            if (replies[stage] == null) {
                silent.add(stage);
            }
        }
        if (!silent.isEmpty()) {
            // If all stages are silent, a local problem is more likely, so probe once more.
            if (silent.size() > 1 && silent.size() == replies.length - 1 && !allSilentOnce) {
                allSilentOnce = true;
                return probe(nowNanos);
            }
            long millis = TimeUnit.NANOSECONDS.toMillis(waitedNanos);
            return new Lost(silent, "did not answer a probe within " + millis + " ms");
        }
        return diagnosingSlowness ? diagnoseSlowness() : diagnoseLinks(nowNanos);
    }

    private Verdict diagnoseSlowness() {
        diagnosingSlowness = false;
        roundTrips.clear();
        baselineNanos = 0;
        int worst = NO_STAGE;
        double worstSlowdown = SLOWDOWN_FACTOR / 2.0;
        for (int stage = 1; stage < replies.length; stage++) {
            ProbeResponse reply = replies[stage];
            if (reply != null && reply.typicalBatchMicros() > 0) {
                double slowdown = (double) reply.batchMicros() / reply.typicalBatchMicros();
                if (slowdown > worstSlowdown) {
                    worst = stage;
                    worstSlowdown = slowdown;
                }
            }
        }
        return worst == NO_STAGE
                ? HEALTHY
                : new Lost(
                        List.of(worst),
                        "is %d times slower than usual".formatted(Math.round(worstSlowdown)));
    }

    private Verdict diagnoseLinks(long nowNanos) {
        if (anyStageAdvanced()) {
            previousReplies = replies;
            resetSuspicion(nowNanos);
            return HEALTHY;
        }
        int fault = brokenLink();
        if (fault != NO_STAGE && fault == suspect) {
            return rowsWaitBefore(fault - 1) ? HEALTHY : blameBrokenLink(fault);
        }
        suspect = fault;
        boolean compared = previousReplies[0] != null;
        previousReplies = replies;
        if (fault == NO_STAGE && compared && canBackOff()) {
            backoffExponent++;
        }
        return fault == NO_STAGE ? HEALTHY : new Retransmit();
    }

    /**
     * True if an earlier stage has yet to compute or replay rows, so that a retransmission has not
     * reached this one.
     */
    private boolean rowsWaitBefore(int stage) {
        return Arrays.stream(replies, 0, stage)
                .anyMatch(reply ->
                        reply != null
                                && !reply.computing()
                                && reply.receivedPositions() > reply.sentEnd());
    }

    /** For the link that leaves the head, the downstream stage is always blamed, never the head. */
    private Lost blameBrokenLink(int fault) {
        if (fault == lastUnreachableStage && fault > 1) {
            lastUnreachableStage = NO_STAGE;
            return new Lost(List.of(fault - 1), "cannot reach any downstream stage");
        }
        lastUnreachableStage = fault;
        return new Lost(List.of(fault), "receives nothing from the upstream stage");
    }

    private boolean canBackOff() {
        return silenceTimeoutNanos() < timeoutFactor * MAX_SILENCE_NANOS;
    }

    private boolean anyStageAdvanced() {
        for (int stage = 0; stage < replies.length; stage++) {
            ProbeResponse current = replies[stage];
            ProbeResponse previous = previousReplies[stage];
            if (current != null
                    && previous != null
                    && !previous.computing()
                    && (current.cachedPositions() > previous.cachedPositions()
                            || current.sentEnd() > previous.sentEnd())) {
                return true;
            }
        }
        return false;
    }

    /** The stage after the first link that failed to deliver; 0 if there is none. */
    private int brokenLink() {
        for (int stage = 1; stage < replies.length; stage++) {
            ProbeResponse upstream = replies[stage - 1];
            ProbeResponse downstream = replies[stage];
            if (upstream == null || downstream == null) {
                continue;
            }
            if (!downstream.open()
                    || !upstream.downstreamSynced()
                    || upstream.sentEnd() > downstream.receivedPositions()) {
                return stage;
            }
        }
        return NO_STAGE;
    }

    private void resetSuspicion(long nowNanos) {
        silentSinceNanos = nowNanos;
        backoffExponent = 0;
        suspect = NO_STAGE;
        allSilentOnce = false;
    }
}
