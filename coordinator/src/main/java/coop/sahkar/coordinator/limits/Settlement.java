package coop.sahkar.coordinator.limits;

/**
 * The actual usage of a finished request.
 *
 * @param id the id of its {@link QuotaRequest}
 * @param account the account of its {@link QuotaRequest}
 * @param countsAsRequest false if it failed through no fault of the caller and does not count
 *     against the request limit
 * @param tokens prompt and completion tokens
 */
public record Settlement(String id, String account, boolean countsAsRequest, long tokens) {}
