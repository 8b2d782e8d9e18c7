package coop.sahkar.coordinator.gateway.generation;

import java.util.ArrayDeque;

/**
 * A failure detector for the head of a generation. Pure: times are arguments, in milliseconds.
 *
 * <p>A suspended process keeps its connections open. So a head that is silent for longer than its
 * recent pace explains is probed, and is lost if it does not respond. A head that responds may be
 * waiting for a repair, so it is probed again only after twice the time.
 */
public final class HeadMonitor {
    /** The minimum silence before a probe. */
    public static final long MIN_SILENCE_MILLIS = 300;

    /** The silence before a probe while the head's pace is unknown. */
    static final long INITIAL_SILENCE_MILLIS = 2_000;

    /** The maximum silence before a probe. */
    static final long MAX_SILENCE_MILLIS = 10_000;

    /** The silence threshold, as a multiple of the longest recent gap between events. */
    static final int GAP_MULTIPLIER = 6;

    /** The probe timeout; doubles with each head lost in this session. */
    public static final long PROBE_TIMEOUT_MILLIS = 400;

    /** The maximum number of doublings of the probe timeout. */
    static final int MAX_DOUBLINGS = 4;

    private static final int GAP_WINDOW = 8;

    private final ArrayDeque<Long> recentGaps = new ArrayDeque<>();
    private boolean probing;
    private int backoffExponent;
    private int headsLost;
    private long silentSinceMillis;

    /** Resets the monitor when another head takes over the session. */
    public void onNewHead(long nowMillis) {
        recentGaps.clear();
        probing = false;
        backoffExponent = 0;
        silentSinceMillis = nowMillis;
    }

    /**
     * Records an event from the head.
     *
     * @param gapMillis how long the event was awaited; shorter than the silence if the client was
     *     slow
     */
    public void onEvent(long gapMillis, long nowMillis) {
        recentGaps.addLast(gapMillis);
        if (recentGaps.size() > GAP_WINDOW) {
            recentGaps.removeFirst();
        }
        backoffExponent = 0;
        silentSinceMillis = nowMillis;
    }

    /**
     * Returns true if the caller should probe the head, and marks the probe as in flight.
     *
     * @param waitingSinceMillis when the client started waiting
     */
    public boolean tryStartProbe(long waitingSinceMillis, long nowMillis) {
        long silentMillis = nowMillis - Math.max(waitingSinceMillis, silentSinceMillis);
        if (probing || silentMillis < silenceThresholdMillis()) {
            return false;
        }
        probing = true;
        return true;
    }

    public long probeTimeoutMillis() {
        return PROBE_TIMEOUT_MILLIS << Math.min(headsLost, MAX_DOUBLINGS);
    }

    public void onProbeSucceeded(long nowMillis) {
        probing = false;
        silentSinceMillis = nowMillis;
        if (silenceThresholdMillis() < MAX_SILENCE_MILLIS) {
            backoffExponent++;
        }
    }

    public void onProbeFailed() {
        probing = false;
        headsLost++;
    }

    long silenceThresholdMillis() {
        long longest = recentGaps.stream().mapToLong(Long::longValue).max().orElse(0);
        long baseMillis =
                recentGaps.isEmpty()
                        ? INITIAL_SILENCE_MILLIS
                        : Math.max(MIN_SILENCE_MILLIS, GAP_MULTIPLIER * longest);
        return Math.min(MAX_SILENCE_MILLIS, baseMillis << backoffExponent);
    }
}
