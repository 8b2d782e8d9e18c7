package coop.sahkar.coordinator.accounts;

/**
 * How a request may use the caches of its account.
 *
 * @param salt only requests with the same salt share cached state; empty for none
 * @param enabled false if the request neither reuses nor leaves cached state
 */
public record CacheOptions(String salt, boolean enabled) {
    public static final CacheOptions DEFAULT = new CacheOptions("", true);
}
