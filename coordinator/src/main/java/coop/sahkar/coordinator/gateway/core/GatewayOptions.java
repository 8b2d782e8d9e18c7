package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.coordinator.page.PageVisibility;
import java.util.List;
import java.util.Map;

/**
 * The configuration of a gateway.
 *
 * @param host the address to listen on; loopback by default
 * @param port the TCP port; 0 picks a free one
 * @param corsOrigins the origins allowed by CORS; "*" for all, empty for none
 * @param exposeRoutes whether responses carry route and latency headers
 * @param timeouts the generation timeouts
 * @param aliases maps alias patterns to models of the pool; {@code *} is a wildcard
 * @param visitorVisibility what callers without an API key may see of the pool
 */
public record GatewayOptions(
        String host,
        int port,
        List<String> corsOrigins,
        boolean exposeRoutes,
        GatewayTimeouts timeouts,
        Map<String, String> aliases,
        PageVisibility visitorVisibility) {
    public static final int DEFAULT_PORT = 7311;

    /** The CORS wildcard. */
    public static final String ANY_ORIGIN = "*";

    public GatewayOptions {
        if (port < 0 || port > 65_535) {
            throw new IllegalArgumentException("not a TCP port: " + port);
        }
        corsOrigins = List.copyOf(corsOrigins);
    }

    /** Returns the defaults: loopback, the default port, any CORS origin, routes exposed. */
    public static GatewayOptions defaults() {
        return new GatewayOptions(
                "127.0.0.1",
                DEFAULT_PORT,
                List.of(ANY_ORIGIN),
                true,
                GatewayTimeouts.DEFAULT,
                Map.of(),
                PageVisibility.POOL);
    }

    public GatewayOptions withAddress(String newHost, int newPort) {
        return new GatewayOptions(
                newHost, newPort, corsOrigins, exposeRoutes, timeouts, aliases, visitorVisibility);
    }

    public GatewayOptions withCors(List<String> origins) {
        return new GatewayOptions(
                host, port, origins, exposeRoutes, timeouts, aliases, visitorVisibility);
    }

    public GatewayOptions withTimeouts(GatewayTimeouts newTimeouts) {
        return new GatewayOptions(
                host, port, corsOrigins, exposeRoutes, newTimeouts, aliases, visitorVisibility);
    }

    public GatewayOptions withExposeRoutes(boolean expose) {
        return new GatewayOptions(
                host, port, corsOrigins, expose, timeouts, aliases, visitorVisibility);
    }

    public GatewayOptions withAliases(Map<String, String> newAliases) {
        return new GatewayOptions(
                host, port, corsOrigins, exposeRoutes, timeouts, newAliases, visitorVisibility);
    }

    public GatewayOptions withVisitorVisibility(PageVisibility visibility) {
        return new GatewayOptions(
                host, port, corsOrigins, exposeRoutes, timeouts, aliases, visibility);
    }
}
