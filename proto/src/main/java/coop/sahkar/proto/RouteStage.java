package coop.sahkar.proto;

/**
 * One stage of a route.
 *
 * @param workerId the worker that serves the stage
 * @param endpoint the worker's address, {@code host:port} or a {@link RelayEndpoint}
 * @param span the stage's blocks
 */
public record RouteStage(String workerId, String endpoint, Span span) {}
