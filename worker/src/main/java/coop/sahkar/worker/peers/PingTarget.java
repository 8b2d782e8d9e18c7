package coop.sahkar.worker.peers;

/**
 * A worker whose latency is to be measured.
 *
 * @param endpoint {@code host:port}, or a relay endpoint
 */
public record PingTarget(String workerId, String endpoint) {}
