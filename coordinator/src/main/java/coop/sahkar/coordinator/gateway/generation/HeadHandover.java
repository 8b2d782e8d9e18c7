package coop.sahkar.coordinator.gateway.generation;

import org.jspecify.annotations.Nullable;

/**
 * Tracks the handover from a head that is about to leave. The generation looks for a successor
 * periodically, and cancels the old head's call once the successor has responded. Confined to one
 * thread.
 */
final class HeadHandover {
    /** The interval between attempts to find a successor. */
    private static final int RETRY_MILLIS = 500;

    private @Nullable HeadCall oldHead;
    private boolean leaving;
    private long lastAttemptMillis;

    /** The current head has announced that it is leaving. */
    void onLeaving() {
        leaving = true;
    }

    /** A new head was called; it has not announced that it is leaving. */
    void onNewHead() {
        leaving = false;
    }

    /** True if it is time to look for a successor again. */
    boolean isAttemptDue(long nowMillis) {
        return leaving && nowMillis - lastAttemptMillis >= RETRY_MILLIS;
    }

    /** Records an attempt to find a successor. */
    void onAttempt(long nowMillis) {
        lastAttemptMillis = nowMillis;
    }

    /** A successor was found; the old call stays open until {@link #cancelOldHead}. */
    void onReplaced(HeadCall call) {
        cancelOldHead("its successor was replaced");
        oldHead = call;
    }

    /**
     * Cancels the old head's call. The stages know the newer route and ignore its close message.
     */
    void cancelOldHead(String reason) {
        HeadCall call = oldHead;
        oldHead = null;
        if (call != null) {
            call.cancel(reason);
        }
    }
}
