package coop.sahkar.worker.engine;

import java.util.concurrent.TimeUnit;

/**
 * How the tokens of a lone session follow each other, and so how a stage waits for the next one.
 * Where they come closely it does well to be awake when one comes, since to wake takes longer than
 * all else between two stages; but no earlier than that, or it would take a processor from whoever
 * computes, and from the donor. On a slow network it sleeps: to wake takes little of a token's time
 * there. It sleeps on a busy machine, too: who is woken gets a processor at once, and who has made
 * way waits for its turn. Confined to the engine's thread.
 */
final class SpinWaitPolicy {
    /** How long the next token is waited for awake. */
    static final long MOST_NANOS = TimeUnit.MILLISECONDS.toNanos(60);

    /** Whoever did not look for a token for longer than this had no processor. */
    static final long AWAY_NANOS = TimeUnit.MICROSECONDS.toNanos(1_000);

    /** So many of the last 16 tokens, found after being away, show that the machine is busy. */
    static final int AWAY_TIMES = 6;

    /** For so many tokens a stage sleeps then, before it tries again. */
    static final int BUSY_TOKENS = 200;

    /** The shortest of so many waits says when the next token may come. */
    private static final int REMEMBERED = 4;

    /** A stage sleeps for so much of the shortest wait, in hundredths, */
    private static final int NAP_HUNDREDTHS = 90;

    /** and for so much less, since it wakes late. */
    private static final long WAKING_NANOS = TimeUnit.MICROSECONDS.toNanos(250);

    private final long[] waits = new long[REMEMBERED];
    private int count;
    private boolean waiting;
    private long sinceNanos;
    private long lastWaitNanos;

    /** A bit for each of the last tokens that were waited for awake: whether it was away. */
    private char away;

    private int tokensAsleep;

    /** A token was computed, and the next one is waited for from now on. */
    void waits(long nowNanos) {
        waiting = true;
        sinceNanos = nowNanos;
        tokensAsleep = Math.max(0, tokensAsleep - 1);
    }

    /** What was waited for awake is there, so long after it was last looked for in vain. */
    void found(long afterNanos) {
        away = (char) (away << 1 | (afterNanos > AWAY_NANOS ? 1 : 0));
        if (Integer.bitCount(away) >= AWAY_TIMES) {
            away = 0;
            tokensAsleep = BUSY_TOKENS;
        }
    }

    /** Whether others have lately had the processor when tokens came. */
    boolean busy() {
        return tokensAsleep > 0;
    }

    /** A batch is computed now. */
    void computes(long nowNanos) {
        lastWaitNanos = waiting ? nowNanos - sinceNanos : 0;
        if (waiting) {
            waits[count++ % REMEMBERED] = lastWaitNanos;
        } else {
            count = 0;
        }
        waiting = false;
    }

    /** Whether the token before came within {@link #MOST_NANOS}, or nothing is known of it. */
    boolean close() {
        return lastWaitNanos <= MOST_NANOS;
    }

    /** How long a stage may sleep, from when it begins to wait, before it has to be awake. */
    long napNanos() {
        if (count < REMEMBERED) {
            return 0;
        }
        long shortest = Long.MAX_VALUE;
        for (long wait : waits) {
            shortest = Math.min(shortest, wait);
        }
        return Math.max(0, shortest / 100 * NAP_HUNDREDTHS - WAKING_NANOS);
    }
}
