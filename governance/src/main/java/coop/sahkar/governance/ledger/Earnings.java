package coop.sahkar.governance.ledger;

/**
 * One worker's recent earnings, tracked so that they can be withheld if it fails an audit. They
 * decay like {@link CreditAccount#contributedMicros}, and are final after a few half-lives.
 *
 * @param account the account that was credited
 * @param recentMicros micro-credits, decayed up to {@code decayedAtMillis}
 * @param decayedAtMillis the ledger time of the last change
 * @param withheldMicros withheld from the account while the worker is excluded
 */
public record Earnings(
        String account, long recentMicros, long decayedAtMillis, long withheldMicros) {
    /**
     * Validates the amounts.
     *
     * @throws IllegalArgumentException if one is out of range
     */
    public Earnings {
        if (recentMicros < 0
                || recentMicros > CreditAccount.MAX_RECENT_MICROS
                || decayedAtMillis < 0
                || withheldMicros < 0) {
            throw new IllegalArgumentException("a worker's earnings are out of range");
        }
    }

    /** The earnings decayed to the given time. */
    long recent(long nowMillis, LedgerPolicy policy) {
        return ExponentialDecay.decay(
                recentMicros, decayedAtMillis, nowMillis, policy.halfLifeMillis());
    }

    /** Whether there is nothing left to withhold or to refund. */
    boolean isExpired(long nowMillis, LedgerPolicy policy) {
        return withheldMicros == 0 && recent(nowMillis, policy) == 0;
    }

    /** Adds earnings. If the account has changed, the earlier earnings become final. */
    Earnings plus(String toAccount, long micros, long nowMillis, LedgerPolicy policy) {
        long before = toAccount.equals(account) ? recent(nowMillis, policy) : 0;
        long total =
                Math.min(
                        CreditAccount.MAX_RECENT_MICROS,
                        before + Math.min(micros, CreditAccount.MAX_RECENT_MICROS));
        return new Earnings(toAccount, total, nowMillis, withheldMicros);
    }

    Earnings withAccount(String other) {
        return new Earnings(other, recentMicros, decayedAtMillis, withheldMicros);
    }
}
