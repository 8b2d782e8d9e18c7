package coop.sahkar.coordinator.limits;

/**
 * The remaining quota under one limit.
 *
 * @param limit the limit; 0 means unlimited
 * @param remaining the quota left
 * @param resetMillis the time until the full quota is available again
 */
public record Budget(long limit, long remaining, long resetMillis) {
    /** No limit. */
    public static final Budget NONE = new Budget(0, 0, 0);

    public boolean isLimited() {
        return limit > 0;
    }
}
