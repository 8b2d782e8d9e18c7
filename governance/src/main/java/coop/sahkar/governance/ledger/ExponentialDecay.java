package coop.sahkar.governance.ledger;

/** Exponential decay in discrete steps and integer arithmetic, identical on every machine. */
final class ExponentialDecay {
    /**
     * Steps per half-life. They are aligned to absolute time, so the result does not depend on how
     * often decay is applied.
     */
    static final int STEPS = 8;

    /** The eighth root of 1/2, scaled by 65,536. */
    private static final long FACTOR = 60_097;

    private static final int SHIFT = 16;
    private static final long LOW_BITS = (1L << SHIFT) - 1;

    private ExponentialDecay() {}

    /**
     * Decays an amount from one time to another.
     *
     * @param micros from 0 to {@link CreditAccount#MAX_RECENT_MICROS}
     */
    static long decay(long micros, long fromMillis, long toMillis, long halfLifeMillis) {
        long step = Math.max(1, halfLifeMillis / STEPS);
        long steps = Math.floorDiv(toMillis, step) - Math.floorDiv(fromMillis, step);
        long remaining = micros;
        for (long i = 0; i < steps && remaining > 0; i++) {
            remaining =
                    (remaining >>> SHIFT) * FACTOR + (((remaining & LOW_BITS) * FACTOR) >>> SHIFT);
        }
        return remaining;
    }
}
