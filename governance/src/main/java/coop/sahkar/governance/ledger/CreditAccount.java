package coop.sahkar.governance.ledger;

/**
 * One ledger account. The lifetime totals give the balance, and the decaying recent totals give the
 * scheduling weight; credits can move without changing the latter.
 *
 * @param earnedMicros all micro-credits ever credited
 * @param spentMicros all micro-credits ever debited
 * @param contributedMicros recent earnings from work, decayed up to {@code decayedAtMillis}
 * @param usedMicros recent usage, decayed up to {@code decayedAtMillis}
 * @param decayedAtMillis the ledger time of the last change
 */
public record CreditAccount(
        long earnedMicros,
        long spentMicros,
        long contributedMicros,
        long usedMicros,
        long decayedAtMillis) {
    /** An account without entries. */
    public static final CreditAccount NEW = new CreditAccount(0, 0, 0, 0, 0);

    /** The cap on the recent totals. */
    public static final long MAX_RECENT_MICROS = 1L << 50;

    /**
     * Validates the amounts.
     *
     * @throws IllegalArgumentException if one is negative
     */
    public CreditAccount {
        if (earnedMicros < 0
                || spentMicros < 0
                || contributedMicros < 0
                || usedMicros < 0
                || decayedAtMillis < 0) {
            throw new IllegalArgumentException("an account's sums cannot be negative");
        }
    }

    /** The balance; negative if the account owes the co-operative. */
    public long balanceMicros() {
        return earnedMicros - spentMicros;
    }

    /**
     * Returns a copy with earnings and spending added.
     *
     * @throws ArithmeticException if a total overflows
     */
    CreditAccount withActivity(long earned, long spent, long nowMillis, LedgerPolicy policy) {
        long halfLife = policy.halfLifeMillis();
        return new CreditAccount(
                Math.addExact(earnedMicros, earned),
                Math.addExact(spentMicros, spent),
                addCapped(
                        ExponentialDecay.decay(
                                contributedMicros, decayedAtMillis, nowMillis, halfLife),
                        earned),
                addCapped(
                        ExponentialDecay.decay(usedMicros, decayedAtMillis, nowMillis, halfLife),
                        spent),
                nowMillis);
    }

    /**
     * Returns a copy with {@code micros} of its recent earnings taken back.
     *
     * @throws ArithmeticException if a total overflows
     */
    CreditAccount withClawback(long micros, long nowMillis, LedgerPolicy policy) {
        CreditAccount decayed = withActivity(0, 0, nowMillis, policy);
        return new CreditAccount(
                earnedMicros,
                Math.addExact(spentMicros, micros),
                Math.max(0, decayed.contributedMicros - micros),
                decayed.usedMicros,
                nowMillis);
    }

    /** Returns a copy with earnings added that do not affect its weight. */
    CreditAccount withOldEarnings(long micros) {
        return new CreditAccount(
                Math.addExact(earnedMicros, micros),
                spentMicros,
                contributedMicros,
                usedMicros,
                decayedAtMillis);
    }

    /** Returns the sum of two accounts. */
    CreditAccount plus(CreditAccount other, long nowMillis, LedgerPolicy policy) {
        CreditAccount one = withActivity(0, 0, nowMillis, policy);
        CreditAccount two = other.withActivity(0, 0, nowMillis, policy);
        return new CreditAccount(
                addSaturated(earnedMicros, two.earnedMicros),
                addSaturated(spentMicros, two.spentMicros),
                addCapped(one.contributedMicros, two.contributedMicros),
                addCapped(one.usedMicros, two.usedMicros),
                nowMillis);
    }

    private static long addSaturated(long before, long added) {
        return before + Math.min(added, Long.MAX_VALUE - before);
    }

    private static long addCapped(long before, long added) {
        return Math.min(MAX_RECENT_MICROS, before + Math.min(added, MAX_RECENT_MICROS));
    }

    /**
     * The account's fair queueing weight, from {@link LedgerPolicy#minWeight} to {@link
     * LedgerPolicy#maxWeight}. It rises with recent contributions and falls with recent usage.
     *
     * @param nowMillis the ledger time
     */
    public int weight(long nowMillis, LedgerPolicy policy) {
        long halfLife = policy.halfLifeMillis();
        long contributed =
                ExponentialDecay.decay(contributedMicros, decayedAtMillis, nowMillis, halfLife);
        long used = ExponentialDecay.decay(usedMicros, decayedAtMillis, nowMillis, halfLife);
        long weightRange = (long) policy.maxWeight() - policy.minWeight();
        return policy.minWeight()
                + (int)
                        (weightRange
                                * contributed
                                / (contributed + used + policy.halfWeightMicros()));
    }
}
