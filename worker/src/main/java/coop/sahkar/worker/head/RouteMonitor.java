package coop.sahkar.worker.head;

import coop.sahkar.worker.stage.StageMessage.Activity;
import coop.sahkar.worker.stage.StageMessage.ProbeResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The head's failure detector, and the only judge of whether a generation is alive: it lives while
 * any stage advances, has rows to compute or deliver, or is within a batch's deadline, however long
 * the next token takes. Pure: time is an argument.
 *
 * <p>The silence timeout adapts to the session's own round trips through the ring. When it expires,
 * every stage is probed. A stage that does not reply is lost (stopped process, dead host, broken
 * link or overdue batch). A stage in the middle of a batch replies from another thread that it is
 * alive, and reports its positions after the batch, possibly many probes later.
 *
 * <p>Once every stage has reported, and none has work, something was lost. If one stage's output
 * has not reached the next, it is retransmitted. If it still does not arrive, the link is broken in
 * one direction and the downstream stage counts as lost; if its replacement receives nothing
 * either, the upstream stage does. If no link is at fault, the last rows are retransmitted once,
 * and the route has stalled if that does not help.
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

    /** Reports are not simultaneous, so one set without work proves no loss. */
    private static final int IDLE_REPORTS_BEFORE_RETRANSMIT = 3;

    private static final int NO_STAGE = 0;

    /** The result of a periodic check. */
    public sealed interface Verdict {}

    /** No action is needed. */
    public record Healthy() implements Verdict {}

    /** Probe all stages after the head. */
    public record ProbeAll(int round) implements Verdict {}

    /** Rows may have been lost: feed the unacknowledged ones again. */
    public record Retransmit() implements Verdict {}

    /** No stage has had work for this long, and none is at fault. */
    public record Stalled(long millis) implements Verdict {}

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
    private final long stallNanos;

    /** The stages that have replied to the current probe. */
    private boolean[] replied = new boolean[0];

    /** The stages that were computing when their positions were requested. */
    private boolean[] late = new boolean[0];

    /** Each stage's first report of its positions since the probe {@link #firstReportRound}. */
    private @Nullable ProbeResponse[] reports = new ProbeResponse[0];

    /** The previous complete set of reports; empty if there is none on this route. */
    private List<ProbeResponse> previousReports = List.of();

    /** The probe that began the current set of reports; 0 if none is being collected. */
    private int firstReportRound;

    private int slowestPosition;
    private int idleReports;
    private long lastWorkNanos;
    private long lastProgressNanos;
    private long silentSinceNanos;
    private long probeSentNanos;
    private long baselineNanos;
    private int round;
    private int backoffExponent;
    private int suspect;

    /** The stage last blamed for a broken incoming link; cleared by the next round trip. */
    private int lastUnreachableStage;

    /** Whether an idle route was retransmitted to since the last round trip. */
    private boolean retransmitted;

    private boolean probing;
    private boolean diagnosingSlowness;
    private boolean allSilentOnce;

    /**
     * Starts monitoring a route with the given number of stages.
     *
     * @param stallMillis how long no stage may have work before the route has stalled
     * @param timeoutFactor multiplies all timeouts and the threshold for a slow round trip
     */
    public RouteMonitor(int stages, long stallMillis, int timeoutFactor, long nowNanos) {
        this.stallNanos = timeoutFactor * TimeUnit.MILLISECONDS.toNanos(stallMillis);
        this.timeoutFactor = timeoutFactor;
        onRerouted(stages, nowNanos);
    }

    /** Switches to a new route and keeps the round-trip statistics. */
    public void onRerouted(int stages, long nowNanos) {
        replied = new boolean[stages];
        previousReports = List.of();
        firstReportRound = 0;
        slowestPosition = 0;
        retransmitted = false;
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
        slowestPosition = 0;
        retransmitted = false;
        if (!diagnosingSlowness) {
            probing = false;
            firstReportRound = 0;
        }
        lastUnreachableStage = NO_STAGE;
        resetSuspicion(nowNanos);
        lastProgressNanos = nowNanos;
    }

    /** Records a stage's probe reply, including the head's own. */
    public void onProbeReply(ProbeResponse reply) {
        int stage = reply.stage();
        if (stage >= replied.length || reply.round() > round) {
            return;
        }
        replied[stage] |= reply.round() == round;
        if (firstReportRound == 0 || reply.round() < firstReportRound || reports[stage] != null) {
            return;
        }
        if (reply.activity() == Activity.COMPUTING) {
            late[stage] = true;
        } else {
            reports[stage] = reply;
        }
    }

    /** Records that the head is at work outside the ring, such as encoding an image. */
    void onHeadWorking(long nowNanos) {
        idleReports = 0;
        lastWorkNanos = nowNanos;
    }

    /** The positions that the stage furthest behind has reported on this route; 0 if unknown. */
    int slowestPosition() {
        return slowestPosition;
    }

    /**
     * Checks the route; called periodically.
     *
     * @param batchNanos the head's slowest recent batch; a probe reply may have to wait for a batch
     */
    public Verdict tick(long nowNanos, long batchNanos) {
        if (probing) {
            long timeoutNanos = probeTimeoutNanos(batchNanos);
            List<Integer> silent = silentStages();
            if (!silent.isEmpty() && nowNanos - probeSentNanos < timeoutNanos) {
                return HEALTHY;
            }
            probing = false;
            silentSinceNanos = nowNanos;
            if (!silent.isEmpty()) {
                return blameSilence(silent, nowNanos, timeoutNanos);
            }
        }
        if (firstReportRound != 0 && Arrays.stream(reports).allMatch(Objects::nonNull)) {
            firstReportRound = 0;
            List<ProbeResponse> all = Arrays.stream(reports).map(Objects::requireNonNull).toList();
            return diagnosingSlowness ? diagnoseSlowness(all) : diagnose(all, nowNanos);
        }
        if (nowNanos - silentSinceNanos >= silenceTimeoutNanos()) {
            return probe(nowNanos);
        }
        if (firstReportRound == 0 && isSlow()) {
            diagnosingSlowness = true;
            return probe(nowNanos);
        }
        return HEALTHY;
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
    private long medianRoundTripNanos() {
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
        replied = new boolean[replied.length];
        round++;
        if (firstReportRound == 0) {
            firstReportRound = round;
            reports = new ProbeResponse[replied.length];
            late = new boolean[replied.length];
        }
        return new ProbeAll(round);
    }

    private List<Integer> silentStages() {
        List<Integer> silent = new ArrayList<>();
        for (int stage = 1; stage < replied.length; stage++) {
            if (!replied[stage]) {
                silent.add(stage);
            }
        }
        return silent;
    }

    private Verdict blameSilence(List<Integer> silent, long nowNanos, long waitedNanos) {
        // If all stages are silent, a local problem is more likely, so probe once more.
        if (silent.size() > 1 && silent.size() == replied.length - 1 && !allSilentOnce) {
            allSilentOnce = true;
            return probe(nowNanos);
        }
        long millis = TimeUnit.NANOSECONDS.toMillis(waitedNanos);
        return new Lost(silent, "did not answer a probe within " + millis + " ms");
    }

    private Verdict diagnoseSlowness(List<ProbeResponse> all) {
        diagnosingSlowness = false;
        roundTrips.clear();
        baselineNanos = 0;
        int worst = NO_STAGE;
        double worstSlowdown = SLOWDOWN_FACTOR / 2.0;
        for (int stage = 1; stage < all.size(); stage++) {
            ProbeResponse reply = all.get(stage);
            if (reply.typicalBatchMicros() > 0) {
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

    private Verdict diagnose(List<ProbeResponse> all, long nowNanos) {
        List<ProbeResponse> previous = previousReports;
        previousReports = all;
        slowestPosition = all.stream().mapToInt(ProbeResponse::cachedPositions).min().orElse(0);
        if (anyStageAdvanced(previous, all)) {
            resetSuspicion(nowNanos);
            return HEALTHY;
        }
        if (all.stream().anyMatch(report -> report.activity() == Activity.WORKING)) {
            lastWorkNanos = nowNanos; // possibly on a retransmission, so the suspicion stays
            return HEALTHY;
        }
        idleReports++;
        int fault = brokenLink(all);
        if (fault == NO_STAGE) {
            return diagnoseIdleRoute(nowNanos);
        }
        if (fault == suspect) {
            return blameBrokenLink(fault);
        }
        if (idleReports == 1 && late[fault - 1]) {
            return HEALTHY; // the rows may have been sent after the downstream stage's report
        }
        suspect = fault;
        return new Retransmit();
    }

    /** Every stage has what it was sent, so a token or an acknowledgement is missing. */
    private Verdict diagnoseIdleRoute(long nowNanos) {
        suspect = NO_STAGE;
        if (idleReports > 1 && canBackOff()) {
            backoffExponent++;
        }
        if (idleReports >= IDLE_REPORTS_BEFORE_RETRANSMIT && !retransmitted) {
            retransmitted = true; // only once: the rows that it computes again look like an advance
            lastWorkNanos = nowNanos;
            return new Retransmit();
        }
        long idleNanos = nowNanos - lastWorkNanos;
        return idleReports > IDLE_REPORTS_BEFORE_RETRANSMIT && idleNanos >= stallNanos
                ? new Stalled(TimeUnit.NANOSECONDS.toMillis(idleNanos))
                : HEALTHY;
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

    private static boolean anyStageAdvanced(List<ProbeResponse> before, List<ProbeResponse> now) {
        for (int stage = 0; stage < before.size(); stage++) {
            if (now.get(stage).cachedPositions() > before.get(stage).cachedPositions()
                    || now.get(stage).sentEnd() > before.get(stage).sentEnd()) {
                return true;
            }
        }
        return false;
    }

    /**
     * The stage after the first link that failed to deliver rows or credit; 0 if there is none. A
     * stage that waits for credit itself rightly grants none.
     */
    private static int brokenLink(List<ProbeResponse> all) {
        for (int stage = 1; stage < all.size(); stage++) {
            ProbeResponse upstream = all.get(stage - 1);
            ProbeResponse downstream = all.get(stage);
            if (!downstream.open()
                    || !upstream.downstreamSynced()
                    || upstream.sentEnd() > downstream.receivedPositions()
                    || (upstream.activity() == Activity.AWAITING_CREDIT
                            && downstream.activity() == Activity.IDLE)) {
                return stage;
            }
        }
        return NO_STAGE;
    }

    private void resetSuspicion(long nowNanos) {
        silentSinceNanos = nowNanos;
        lastWorkNanos = nowNanos;
        idleReports = 0;
        backoffExponent = 0;
        suspect = NO_STAGE;
        allSilentOnce = false;
    }
}
