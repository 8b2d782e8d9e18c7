package coop.sahkar.coordinator.state;

/**
 * A worker that is excluded from the pool for computing wrong results.
 *
 * @param workerId its id
 * @param reason one sentence without a final period
 * @param atMillis Unix time
 */
public record Exclusion(String workerId, String reason, long atMillis) {}
