package coop.sahkar.coordinator.control.status;

/**
 * What a health check tells of a pool, without its whole status.
 *
 * @param leaderId empty during an election
 * @param generation that of the placement
 */
public record PoolHealth(
        String coordinatorId, String leaderId, long generation, long presentWorkers) {}
