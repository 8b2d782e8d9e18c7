package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.page.PageVisibility;
import java.util.List;
import java.util.Map;

/**
 * How a gateway is set up.
 *
 * @param host address to listen on; loopback unless the operator says otherwise
 * @param port TCP port; 0 picks a free one
 * @param corsOrigins origins whose pages may call the API from a browser; "*" for all, none for
 *     none
 * @param tellRoutes whether answers carry headers that say their route and latency
 * @param patience how long it waits
 * @param aliases models of the pool by what else callers call them; {@code *} stands for anything
 * @param visitors what who shows no key may see of the pool
 */
public record GatewayOptions(
        String host,
        int port,
        List<String> corsOrigins,
        boolean tellRoutes,
        GatewayTimeouts patience,
        Map<String, String> aliases,
        PageVisibility visitors) {
    /** Where a gateway listens if nobody says otherwise. */
    public static final int DEFAULT_PORT = 7311;

    /** Every origin. */
    public static final String ANY_ORIGIN = "*";

    public GatewayOptions {
        if (port < 0 || port > 65_535) {
            throw new IllegalArgumentException("not a TCP port: " + port);
        }
        corsOrigins = List.copyOf(corsOrigins);
    }

    /** Loopback, the default port, open to browsers, routes told. */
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

    /** The same at another address. */
    public GatewayOptions at(String otherHost, int otherPort) {
        return new GatewayOptions(
                otherHost, otherPort, corsOrigins, tellRoutes, patience, aliases, visitors);
    }

    /** The same for pages of these origins. */
    public GatewayOptions withCors(List<String> origins) {
        return new GatewayOptions(host, port, origins, tellRoutes, patience, aliases, visitors);
    }

    /** The same with another patience. */
    GatewayOptions with(GatewayTimeouts other) {
        return new GatewayOptions(host, port, corsOrigins, tellRoutes, other, aliases, visitors);
    }

    /** The same with or without headers that tell routes. */
    public GatewayOptions withRoutesTold(boolean told) {
        return new GatewayOptions(host, port, corsOrigins, told, patience, aliases, visitors);
    }

    /** The same with other names for models. */
    public GatewayOptions withAliases(Map<String, String> names) {
        return new GatewayOptions(host, port, corsOrigins, tellRoutes, patience, names, visitors);
    }

    /** The same with visitors who see more or less. */
    public GatewayOptions withVisitors(PageVisibility sight) {
        return new GatewayOptions(host, port, corsOrigins, tellRoutes, patience, aliases, sight);
    }
}
