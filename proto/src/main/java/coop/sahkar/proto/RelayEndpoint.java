package coop.sahkar.proto;

import java.util.Optional;

/**
 * The address of a worker that accepts no direct connections: {@code relay://host:port/worker}.
 *
 * @param coordinator the relaying coordinator, {@code host:port}
 * @param workerId the worker's id
 */
public record RelayEndpoint(String coordinator, String workerId) {
    private static final String SCHEME = "relay://";

    /** Whether a route's endpoint is a relay address. */
    public static boolean relayed(String endpoint) {
        return endpoint.startsWith(SCHEME);
    }

    /** Parses a route's endpoint; empty if it is not a relay address. */
    public static Optional<RelayEndpoint> read(String endpoint) {
        int slash = endpoint.lastIndexOf('/');
        if (!relayed(endpoint) || slash <= SCHEME.length() || slash == endpoint.length() - 1) {
            return Optional.empty();
        }
        return Optional.of(
                new RelayEndpoint(
                        endpoint.substring(SCHEME.length(), slash), endpoint.substring(slash + 1)));
    }

    /** The endpoint as it appears in routes. */
    @Override
    public String toString() {
        return SCHEME + coordinator + "/" + workerId;
    }
}
