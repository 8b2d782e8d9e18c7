package coop.sahkar.worker.ring;

import java.util.ArrayDeque;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/**
 * Bounds the prefill that one connection has in flight. Nothing can overtake bytes in a socket
 * buffer, a router's queue or a relay, and TCP alone would fill them all.
 *
 * <p>As in BBR, the window is the highest recent delivery rate times the round trip without a
 * queue. An allowance on that round trip lets the rate grow until the queue is as long as the
 * allowance. Links that share an uplink each queue in proportion to their rate, so together they
 * queue no more than one link does.
 *
 * <p>The receiver's timestamps split a round trip in two. Only the way there is taken at its
 * minimum: a queue on the way back is the receiver's own traffic, and sending less would not
 * shorten it. To see that minimum, the window drains once per period, on all links of a worker at
 * the same moment.
 *
 * <p>A whole window at once would wait in the router's queue, round trip included, and overflow it.
 * So a token bucket paces the pieces. Pure; not thread-safe.
 */
final class SendWindow {
    /** Large enough to count as a rate sample in {@link LinkEstimate}. */
    private static final int MIN_PIECE_BYTES = LinkEstimate.MIN_RATE_SAMPLE_BYTES;

    private static final int MAX_PIECE_BYTES = 1024 * 1024;
    private static final int MIN_WINDOW_BYTES = 16 * 1024;
    private static final int INITIAL_WINDOW_BYTES = 64 * 1024;
    private static final int MAX_WINDOW_BYTES = 32 * 1024 * 1024;
    private static final int MAX_PIECES_IN_FLIGHT = 1024;

    /** The allowance while this worker decodes; at least a quarter of the round trip. */
    private static final long SHORT_QUEUE_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** The allowance otherwise, which absorbs more jitter; at least half of the round trip. */
    private static final long LONG_QUEUE_NANOS = TimeUnit.MILLISECONDS.toNanos(60);

    private static final long DRAIN_PERIOD_NANOS = TimeUnit.SECONDS.toNanos(5);

    /**
     * A rate is forgotten after two such spans with a full window or link; at least four round
     * trips.
     */
    private static final long RATE_SPAN_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    /** Without an acknowledgement for this long and for three round trips, delivery has stopped. */
    private static final long STALL_NANOS = TimeUnit.MILLISECONDS.toNanos(750);

    /** The token bucket fills this many times as fast as the rate, so that the rate can grow. */
    private static final double PACING_GAIN = 1.5;

    /** The moving averages span about this many acknowledgements. */
    private static final int SMOOTHING = 8;

    /**
     * A piece in flight.
     *
     * @param deliveredBytes the total acknowledged when it was sent
     * @param deliveredNanos when that total was reached
     * @param arrivedNanos the same on the peer's clock; empty if the link was idle
     * @param afterDrain whether it is the first of its period
     * @param windowLimited false if the sender had too little to send for the rate to mean much
     */
    private record Sent(
            long nanos,
            int bytes,
            long deliveredBytes,
            long deliveredNanos,
            OptionalLong arrivedNanos,
            boolean afterDrain,
            boolean windowLimited) {}

    private final ArrayDeque<Sent> inFlight = new ArrayDeque<>();
    private long inFlightBytes;
    private long deliveredBytes;
    private long deliveredNanos;
    private OptionalLong arrivedNanos = OptionalLong.empty();
    private long drainedPeriod = Long.MIN_VALUE;

    /** What the token bucket lacked after the last piece. */
    private double burstBytes;

    private long lastSentNanos;

    // Both one-way delays contain the offset between the clocks, which cancels out in their sum.
    private long minForwardNanos;
    private long previousMinForwardNanos;
    private long returnNanos;
    private long roundTripNanos;

    private double bytesPerNano;
    private double previousBytesPerNano;
    private long rateSpanNanos;
    private int minWindowBytes = INITIAL_WINDOW_BYTES;

    /** Returns the size of the piece that may be sent now; 0 to wait. */
    int nextPieceBytes(boolean decoding, long nowNanos) {
        int piece = pieceInWindow(decoding, nowNanos);
        return pacingNanos(piece, decoding, nowNanos) > 0 ? 0 : piece;
    }

    /** Returns how long the next piece waits although the window is open; else 0. */
    long pacingNanos(boolean decoding, long nowNanos) {
        return pacingNanos(pieceInWindow(decoding, nowNanos), decoding, nowNanos);
    }

    private long pacingNanos(int piece, boolean decoding, long nowNanos) {
        double maxBurstBytes = Math.max(minWindowBytes, rate() * allowanceNanos(decoding) / 2);
        double excess = burstBytes(nowNanos) + piece / 2.0 - maxBurstBytes;
        return piece == 0 || excess <= 0 || rate() == 0
                ? 0
                : (long) Math.ceil(excess / (PACING_GAIN * rate()));
    }

    private int pieceInWindow(boolean decoding, long nowNanos) {
        if (period(nowNanos) != drainedPeriod) {
            return inFlight.isEmpty() ? MIN_PIECE_BYTES : 0;
        }
        int piece =
                Math.clamp(
                        (long) (rate() * allowanceNanos(true) / 2),
                        MIN_PIECE_BYTES,
                        MAX_PIECE_BYTES);
        return isFull() || inFlightBytes + piece / 2 > windowBytes(decoding) ? 0 : piece;
    }

    /** No more than is in flight, so that an idle link never waits. */
    private double burstBytes(long nowNanos) {
        return Math.clamp(
                burstBytes - PACING_GAIN * rate() * (nowNanos - lastSentNanos),
                0,
                (double) inFlightBytes);
    }

    /** True if no further piece can be tracked. */
    boolean isFull() {
        return inFlight.size() >= MAX_PIECES_IN_FLIGHT;
    }

    private static long period(long nowNanos) {
        return Math.floorDiv(nowNanos, DRAIN_PERIOD_NANOS);
    }

    private double rate() {
        return Math.max(bytesPerNano, previousBytesPerNano);
    }

    private long baseRoundTripNanos() {
        long forward = Math.min(minForwardNanos, previousMinForwardNanos);
        return Math.clamp(forward + returnNanos, 0, roundTripNanos);
    }

    private long allowanceNanos(boolean decoding) {
        return decoding
                ? Math.max(SHORT_QUEUE_NANOS, baseRoundTripNanos() / 4)
                : Math.max(LONG_QUEUE_NANOS, baseRoundTripNanos() / 2);
    }

    private long windowBytes(boolean decoding) {
        double bytes = rate() * (baseRoundTripNanos() + allowanceNanos(decoding));
        return Math.clamp((long) bytes, minWindowBytes, MAX_WINDOW_BYTES);
    }

    void onSend(int bytes, long nowNanos) {
        boolean afterDrain = inFlight.isEmpty() && period(nowNanos) != drainedPeriod;
        if (afterDrain) {
            drainedPeriod = period(nowNanos);
        }
        if (inFlight.isEmpty()) {
            deliveredNanos = nowNanos;
            arrivedNanos = OptionalLong.empty();
        }
        burstBytes = burstBytes(nowNanos) + bytes;
        lastSentNanos = nowNanos;
        inFlightBytes += bytes;
        boolean limited = inFlightBytes > windowBytes(true) / 2;
        inFlight.add(
                new Sent(
                        nowNanos,
                        bytes,
                        deliveredBytes,
                        deliveredNanos,
                        arrivedNanos,
                        afterDrain,
                        limited));
    }

    /**
     * Records the acknowledgement of the oldest piece.
     *
     * @param receivedNanos when the peer read it, on the peer's clock
     */
    void onAck(long receivedNanos, long nowNanos) {
        Sent sent = inFlight.remove();
        measureDelay(sent, receivedNanos, nowNanos);
        inFlightBytes -= sent.bytes;
        deliveredBytes += sent.bytes;
        // A queue shows a full link too, as when a window from a faster time is never filled.
        if (sent.windowLimited
                || nowNanos - sent.nanos > baseRoundTripNanos() + allowanceNanos(true)) {
            rateSpanNanos += nowNanos - deliveredNanos;
        }
        deliveredNanos = nowNanos;
        if (rateSpanNanos > Math.max(RATE_SPAN_NANOS, 4 * baseRoundTripNanos())) {
            previousBytesPerNano = bytesPerNano;
            bytesPerNano = 0;
            rateSpanNanos = 0;
            minWindowBytes = MIN_WINDOW_BYTES;
        }
        arrivedNanos = OptionalLong.of(receivedNanos);
        // A queue on the way back that drains makes acknowledgements come faster than pieces
        // arrive.
        long arrivalNanos = receivedNanos - sent.arrivedNanos.orElse(receivedNanos);
        double elapsed =
                (double) Math.max(1, Math.max(arrivalNanos, nowNanos - sent.deliveredNanos));
        bytesPerNano = Math.max(bytesPerNano, (deliveredBytes - sent.deliveredBytes) / elapsed);
    }

    private void measureDelay(Sent sent, long receivedNanos, long nowNanos) {
        long forward = receivedNanos - sent.nanos;
        long back = nowNanos - receivedNanos;
        long roundTrip = Math.max(0, nowNanos - sent.nanos);
        if (deliveredBytes == 0) {
            minForwardNanos = forward;
            returnNanos = back;
            roundTripNanos = roundTrip;
        }
        if (sent.afterDrain) {
            previousMinForwardNanos = minForwardNanos;
            minForwardNanos = forward;
        }
        minForwardNanos = Math.min(minForwardNanos, forward);
        returnNanos += (back - returnNanos) / SMOOTHING;
        roundTripNanos += (roundTrip - roundTripNanos) / SMOOTHING;
    }

    /** True if pieces are in flight, and the next acknowledgement is not overdue. */
    boolean isDelivering(long nowNanos) {
        return !inFlight.isEmpty()
                && nowNanos - deliveredNanos < Math.max(STALL_NANOS, 3 * roundTripNanos);
    }
}
