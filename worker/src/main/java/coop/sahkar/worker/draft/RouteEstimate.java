package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.RouteCost;
import coop.sahkar.worker.stage.StageMessage.CostSurvey;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;

/**
 * What a head knows about the speed of one generation's route, from {@link CostSurvey}s that it
 * sends around the ring. A survey queues behind the frames on each link, so its delay beyond the
 * minimum shows congestion, whatever the cause: a slower uplink than measured, loss, or other
 * traffic.
 */
public final class RouteEstimate {
    private static final long PIPELINED_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long IDLE_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A survey is lost, or the route includes a worker that does not support it. */
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    /** The network's round trip is the minimum of this many surveys. */
    private static final int WINDOW = 64;

    /** Shorter round trips are dominated by thread handoffs, which more frames make worse. */
    private static final long MIN_DISTANT_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** Queueing for more than this part of a round trip is congestion. */
    private static final double MAX_QUEUE_SHARE = 0.25;

    private static final double BACKOFF = 1.5;
    private static final double RECOVERY = 0.85;
    private static final double MAX_CONGESTION = 16;

    private final ArrayDeque<Long> networkNanos = new ArrayDeque<>();
    private RouteCost cost = RouteCost.NO_DRAFTS;
    private long minNetworkNanos;
    private double congestion = 1;
    private int round;
    private long sentNanos;
    private long intervalNanos;

    /**
     * Returns the round of a survey to send now; empty if none is due.
     *
     * @param sessions the head's sessions, which together send no more surveys than one would
     */
    public OptionalInt nextSurvey(int sessions, long nowNanos) {
        if (intervalNanos > 0
                && nowNanos - sentNanos < Math.min(TIMEOUT_NANOS, sessions * intervalNanos)) {
            return OptionalInt.empty();
        }
        sentNanos = nowNanos;
        intervalNanos = TIMEOUT_NANOS;
        return OptionalInt.of(++round);
    }

    public void onSurvey(CostSurvey survey, long arrivedNanos) {
        if (survey.round() != round) {
            return;
        }
        long nanos =
                Math.max(
                        0,
                        arrivedNanos
                                - sentNanos
                                - TimeUnit.MICROSECONDS.toNanos(survey.waitedMicros()));
        networkNanos.addLast(nanos);
        if (networkNanos.size() > WINDOW) {
            networkNanos.removeFirst();
        }
        minNetworkNanos = Collections.min(networkNanos);
        cost = survey.cost();
        boolean congested = nanos - minNetworkNanos > MAX_QUEUE_SHARE * roundTripNanos();
        congestion = Math.clamp(congestion * (congested ? BACKOFF : RECOVERY), 1, MAX_CONGESTION);
        intervalNanos = isDistant() ? PIPELINED_INTERVAL_NANOS : IDLE_INTERVAL_NANOS;
    }

    RouteCost cost() {
        return cost;
    }

    /**
     * What a further row costs. The frames of a distant ring overlap, so there it only takes the
     * slowest stage or link from later rows.
     */
    double rowNanos() {
        int micros =
                isDistant()
                        ? Math.max(cost.maxComputeRowMicros(), cost.maxLinkRowMicros())
                        : cost.rowMicros();
        return congestion * TimeUnit.MICROSECONDS.toNanos(micros);
    }

    /** The time from feeding a row to receiving its token, on an idle ring. */
    double roundTripNanos() {
        return minNetworkNanos + batchNanos();
    }

    /** The time that a row spends in batches on its way around the ring. */
    double batchNanos() {
        return TimeUnit.MICROSECONDS.toNanos(cost.batchMicros());
    }

    /** True if the stages would mostly wait for the network with one frame per round trip. */
    boolean isDistant() {
        return minNetworkNanos > MIN_DISTANT_NANOS && minNetworkNanos > batchNanos() / 2;
    }

    /** The time for which a frame of this many rows occupies the slowest stage or link. */
    public long frameNanos(int rows) {
        double micros =
                Math.max(
                        cost.maxBatchMicros() + (rows - 1.0) * cost.maxComputeRowMicros(),
                        rows * congestion * cost.maxLinkRowMicros());
        return (long) (micros * TimeUnit.MICROSECONDS.toNanos(1));
    }
}
