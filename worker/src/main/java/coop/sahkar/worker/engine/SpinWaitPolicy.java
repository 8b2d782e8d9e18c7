package coop.sahkar.worker.engine;

import java.util.concurrent.TimeUnit;

/**
 * Decides whether a stage spins or sleeps while it waits for the only session's next token. If
 * tokens are frequent it spins, because waking a thread costs more than the rest of a hop, but only
 * shortly before the token is due, so as not to take a CPU from other stages or the donor. On a
 * slow network it sleeps, since wake-up latency is negligible there. It also sleeps on a busy
 * machine, where a woken thread is scheduled at once but one that yielded has to wait its turn.
 * Confined to the engine's thread.
 */
final class SpinWaitPolicy {
    /** Maximum time to spin for the next token. */
    static final long MAX_SPIN_NANOS = TimeUnit.MILLISECONDS.toNanos(60);

    /** A longer gap between two polls means that the thread was preempted. */
    static final long PREEMPTED_NANOS = TimeUnit.MICROSECONDS.toNanos(1_000);

    /** This many preemptions in the last 16 tokens mean that the machine is busy. */
    static final int BUSY_PREEMPTIONS = 6;

    /** Number of tokens to sleep for on a busy machine before spinning again. */
    static final int BUSY_BACKOFF_TOKENS = 200;

    /** The shortest of this many recent waits predicts the next token's arrival. */
    private static final int WINDOW = 4;

    /** Percentage of the shortest recent wait to sleep before spinning. */
    private static final int SLEEP_PERCENT = 90;

    /** Subtracted from the sleep, because threads wake late. */
    private static final long WAKE_LATENCY_NANOS = TimeUnit.MICROSECONDS.toNanos(250);

    private final long[] recentWaits = new long[WINDOW];
    private int count;
    private boolean waiting;
    private long waitStartNanos;
    private long lastWaitNanos;

    /** One bit per recent spin-wait, set if the thread was preempted. */
    private char preemptionBits;

    private int backoffTokens;

    /** Records that a token was computed and the wait for the next one starts. */
    void onWaitStart(long nowNanos) {
        waiting = true;
        waitStartNanos = nowNanos;
        backoffTokens = Math.max(0, backoffTokens - 1);
    }

    /** Records that spinning found a message, with the time since the last empty poll. */
    void onMessageFound(long pollGapNanos) {
        preemptionBits = (char) (preemptionBits << 1 | (pollGapNanos > PREEMPTED_NANOS ? 1 : 0));
        if (Integer.bitCount(preemptionBits) >= BUSY_PREEMPTIONS) {
            preemptionBits = 0;
            backoffTokens = BUSY_BACKOFF_TOKENS;
        }
    }

    /** True if the thread was recently preempted too often while spinning. */
    boolean isMachineBusy() {
        return backoffTokens > 0;
    }

    void onComputeStart(long nowNanos) {
        lastWaitNanos = waiting ? nowNanos - waitStartNanos : 0;
        if (waiting) {
            recentWaits[count++ % WINDOW] = lastWaitNanos;
        } else {
            count = 0;
        }
        waiting = false;
    }

    /**
     * True if the previous token arrived within {@link #MAX_SPIN_NANOS}, or its wait is unknown.
     */
    boolean tokensAreFrequent() {
        return lastWaitNanos <= MAX_SPIN_NANOS;
    }

    /** Returns how long to sleep, from the start of the wait, before spinning. */
    long sleepNanos() {
        if (count < WINDOW) {
            return 0;
        }
        long shortest = Long.MAX_VALUE;
        for (long wait : recentWaits) {
            shortest = Math.min(shortest, wait);
        }
        return Math.max(0, shortest / 100 * SLEEP_PERCENT - WAKE_LATENCY_NANOS);
    }
}
