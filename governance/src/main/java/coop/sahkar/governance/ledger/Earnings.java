package coop.sahkar.governance.ledger;

/**
 * What one worker earned lately, so that it can be taken back when its work turns out to be wrong.
 * It fades as {@link CreditAccount#givenMicros} does: after a few half-lives it is the account's
 * for good.
 *
 * @param account that it went to
 * @param recentMicros micro-credits, faded up to {@code fadedAtMillis}
 * @param fadedAtMillis time of the ledger of the last change
 * @param withheldMicros taken back from the account for as long as the worker is excluded
 */
public record Earnings(String account, long recentMicros, long fadedAtMillis, long withheldMicros) {
    /**
     * Checks the numbers.
     *
     * @throws IllegalArgumentException if one cannot be
     */
    public Earnings {
        if (recentMicros < 0
                || recentMicros > CreditAccount.MAX_RECENT_MICROS
                || fadedAtMillis < 0
                || withheldMicros < 0) {
            throw new IllegalArgumentException("a worker's earnings are out of range");
        }
    }

    /** What is left of them. */
    long recent(long nowMillis, LedgerPolicy policy) {
        return ExponentialDecay.fade(
                recentMicros, fadedAtMillis, nowMillis, policy.halfLifeMillis());
    }

    /** Whether there is nothing to take or to give back. */
    boolean over(long nowMillis, LedgerPolicy policy) {
        return withheldMicros == 0 && recent(nowMillis, policy) == 0;
    }

    /** The same after more work; what went to another account before stays there. */
    Earnings after(String to, long micros, long nowMillis, LedgerPolicy policy) {
        long before = to.equals(account) ? recent(nowMillis, policy) : 0;
        long all =
                Math.min(
                        CreditAccount.MAX_RECENT_MICROS,
                        before + Math.min(micros, CreditAccount.MAX_RECENT_MICROS));
        return new Earnings(to, all, nowMillis, withheldMicros);
    }
}
