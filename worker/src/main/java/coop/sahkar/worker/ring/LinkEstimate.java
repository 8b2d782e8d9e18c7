package coop.sahkar.worker.ring;

import java.util.ArrayDeque;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * A link's round trip and rate, from acknowledgements. A small message on an idle link measures the
 * round trip; whatever a large one takes longer is its transmission. That is the rate that frames
 * really get, with slow start, loss and other traffic. Pure; not thread-safe.
 */
public final class LinkEstimate {
    /** Smaller messages measure the round trip, larger ones the rate. */
    static final int MIN_RATE_SAMPLE_BYTES = 4096;

    /** If the peer stops acknowledging, no more is asked of it. */
    private static final int MAX_UNACKNOWLEDGED = 256;

    private static final int ROUND_TRIP_SAMPLES = 5;

    /** A longer round trip means that the link leaves the building. */
    private static final long DISTANT_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** 50 Mbit/s. Distant links that are slower carry 8-bit rows. */
    private static final double SLOW_NANOS_PER_BYTE = 160;

    /** 20 Mbit/s. Nearby, a busy receiver is easily mistaken for a slow link. */
    private static final double SLOW_NEARBY_NANOS_PER_BYTE = 400;

    /** 25 Mbit/s: a home's uplink, assumed for a distant link until it is measured. */
    private static final double ASSUMED_NANOS_PER_BYTE = 320;

    /** The assumed rate counts as a sample of this size. */
    private static final double PRIOR_BYTES = 32 * 1024;

    /** The rate is the mean over about this many bytes. */
    private static final double WINDOW_BYTES = 256 * 1024;

    private record Sent(long nanos, int bytes, boolean onIdleLink) {}

    private final ArrayDeque<Sent> unacknowledged = new ArrayDeque<>();
    private final ArrayDeque<Long> roundTrips = new ArrayDeque<>();
    private long roundTripNanos;
    private long shortestRoundTripNanos;
    private long lastAckNanos;
    private double measuredBytes;
    private double measuredNanos;

    /** True if a link of this rate, between two homes, carries 8-bit rows. */
    public static boolean isSlowBetweenHomes(double nanosPerByte) {
        return nanosPerByte > SLOW_NANOS_PER_BYTE;
    }

    /**
     * Records a message if it would tell something.
     *
     * @param probe whether a small message should be measured too
     * @return true if it must ask for an acknowledgement
     */
    boolean onSend(int bytes, boolean probe, long nowNanos) {
        boolean large = bytes >= MIN_RATE_SAMPLE_BYTES;
        boolean idle = unacknowledged.isEmpty();
        boolean measured = unacknowledged.size() < MAX_UNACKNOWLEDGED && (large || (probe && idle));
        if (measured) {
            unacknowledged.add(new Sent(nowNanos, bytes, idle));
        }
        return measured;
    }

    void onAck(long nowNanos) {
        Sent sent = unacknowledged.poll();
        if (sent == null) {
            return;
        }
        if (sent.bytes < MIN_RATE_SAMPLE_BYTES) {
            roundTrips.addLast(nowNanos - sent.nanos);
            if (roundTrips.size() > ROUND_TRIP_SAMPLES) {
                roundTrips.removeFirst();
            }
            List<Long> sorted = roundTrips.stream().sorted().toList();
            shortestRoundTripNanos = sorted.getFirst();
            roundTripNanos = sorted.get((sorted.size() - 1) / 2);
        } else if (!roundTrips.isEmpty()) {
            long nanos = nowNanos - sent.nanos - roundTripNanos;
            double kept = Math.exp(-sent.bytes / WINDOW_BYTES);
            measuredBytes = measuredBytes * kept + sent.bytes;
            measuredNanos =
                    measuredNanos * kept
                            + (sent.onIdleLink ? nanos : Math.min(nanos, nowNanos - lastAckNanos));
        }
        lastAckNanos = nowNanos;
    }

    /** The median of the recent round trips; 0 before the first. */
    long roundTripNanos() {
        return roundTripNanos;
    }

    /** The one-way delay without a queue. */
    long delayNanos() {
        return shortestRoundTripNanos / 2;
    }

    /** Judged by the shortest recent round trip, since a busy peer only lengthens them. */
    boolean isDistant() {
        return shortestRoundTripNanos > DISTANT_NANOS;
    }

    double nanosPerByte() {
        double assumed = isDistant() ? ASSUMED_NANOS_PER_BYTE : 0;
        return Math.max(0, measuredNanos + assumed * PRIOR_BYTES) / (measuredBytes + PRIOR_BYTES);
    }

    /** True if halving the bytes is worth the rounding of 8-bit rows. */
    boolean isSlow() {
        return isDistant()
                ? isSlowBetweenHomes(nanosPerByte())
                : measuredBytes > WINDOW_BYTES / 2 && nanosPerByte() > SLOW_NEARBY_NANOS_PER_BYTE;
    }
}
