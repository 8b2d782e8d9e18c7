package coop.sahkar.proto;

import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The address of a worker that accepts no direct connections: {@code relay://host:port/worker}.
 *
 * @param coordinator the relaying coordinator, {@code host:port}
 * @param workerId the id of the worker, or of a publisher
 */
@Internal
public record RelayEndpoint(String coordinator, String workerId) {
    private static final String SCHEME = "relay://";
    private static final Pattern PUBLISHER_ID = Pattern.compile("publisher:[0-9a-f]{16}");

    /** Formats a random number as the id under which a publisher uses the relay. */
    public static String publisherId(long random) {
        return "publisher:%016x".formatted(random);
    }

    /** Whether a relay target is a publisher. Worker ids contain no colon. */
    public static boolean isPublisher(String id) {
        return PUBLISHER_ID.matcher(id).matches();
    }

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
