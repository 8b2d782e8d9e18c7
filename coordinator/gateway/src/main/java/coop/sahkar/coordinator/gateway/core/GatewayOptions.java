package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.governance.AccessPolicy;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The configuration of a gateway.
 *
 * @param host the address to listen on; loopback by default
 * @param port the TCP port; 0 picks a free one
 * @param extraAddresses further addresses to listen on
 * @param localAddress a loopback address for plain HTTP beside TLS; null for none
 * @param tunnel where a TCP tunnel delivers its connections; null for none
 * @param corsOrigins the origins allowed by CORS; "*" for all, empty for none
 * @param downloads what the installer serves; null for no installer
 * @param certificateSource the origin of the certificate for browsers and SDKs
 * @param exposeRoutes whether responses carry route and latency headers
 * @param timeouts the generation timeouts
 * @param aliases maps alias patterns to models of the pool; {@code *} is a wildcard
 * @param trustedProxies the reverse proxies that may forward a caller's address
 * @param visitorVisibility what callers without an API key may see of the pool
 * @param publicAddress the pool's public name; null if it has none
 * @param home null unless this is a home pool
 */
public record GatewayOptions(
        String host,
        int port,
        List<InetSocketAddress> extraAddresses,
        @Nullable InetSocketAddress localAddress,
        @Nullable Tunnel tunnel,
        List<String> corsOrigins,
        @Nullable DownloadSource downloads,
        CertificateSource certificateSource,
        boolean exposeRoutes,
        GatewayTimeouts timeouts,
        Map<String, String> aliases,
        TrustedProxies trustedProxies,
        PageVisibility visitorVisibility,
        @Nullable PublicAddress publicAddress,
        @Nullable Home home) {
    public static final int DEFAULT_PORT = 7311;

    /** The CORS wildcard. */
    public static final String ANY_ORIGIN = "*";

    /**
     * A port whose callers are all elsewhere, although they connect from this machine.
     *
     * @param proxyProtocol whether each connection starts with a PROXY header that names its caller
     */
    public record Tunnel(InetSocketAddress address, boolean proxyProtocol) {}

    /** A home pool's PC, whose addresses change while the gateway runs. */
    public interface Home {
        /** The address in invitations. */
        PublicAddress publicAddress();

        /** The address for computers in the same network. */
        PublicAddress lanAddress();

        /**
         * True if this {@code host:port} leads to the PC directly, and its certificate has the
         * host.
         */
        boolean isOwnAddress(String authority);

        /** The API key for Ollama requests from this PC that have none; empty to refuse those. */
        Optional<String> ollamaKey();
    }

    public GatewayOptions {
        if (port < 0 || port > 65_535) {
            throw new IllegalArgumentException("not a TCP port: " + port);
        }
        corsOrigins = List.copyOf(corsOrigins);
    }

    /** Returns the defaults: loopback, the default port, any CORS origin, routes exposed. */
    public static GatewayOptions defaults() {
        return new Builder().build();
    }

    public GatewayOptions withAddress(String newHost, int newPort) {
        return with(b -> {
            b.host = newHost;
            b.port = newPort;
        });
    }

    public GatewayOptions withExtraAddresses(List<InetSocketAddress> addresses) {
        return with(b -> b.extraAddresses = List.copyOf(addresses));
    }

    public GatewayOptions withLocalAddress(@Nullable InetSocketAddress address) {
        return with(b -> b.localAddress = address);
    }

    public GatewayOptions withTunnel(@Nullable Tunnel newTunnel) {
        return with(b -> b.tunnel = newTunnel);
    }

    public GatewayOptions withCors(List<String> origins) {
        return with(b -> b.corsOrigins = origins);
    }

    public GatewayOptions withDownloads(@Nullable DownloadSource source) {
        return with(b -> b.downloads = source);
    }

    public GatewayOptions withCertificateSource(CertificateSource source) {
        return with(b -> b.certificateSource = source);
    }

    public GatewayOptions withTimeouts(GatewayTimeouts newTimeouts) {
        return with(b -> b.timeouts = newTimeouts);
    }

    public GatewayOptions withExposeRoutes(boolean expose) {
        return with(b -> b.exposeRoutes = expose);
    }

    public GatewayOptions withAliases(Map<String, String> newAliases) {
        return with(b -> b.aliases = newAliases);
    }

    public GatewayOptions withTrustedProxies(TrustedProxies proxies) {
        return with(b -> b.trustedProxies = proxies);
    }

    public GatewayOptions withVisitorVisibility(PageVisibility visibility) {
        return with(b -> b.visitorVisibility = visibility);
    }

    public GatewayOptions withPublicAddress(@Nullable PublicAddress address) {
        return with(b -> b.publicAddress = address);
    }

    public GatewayOptions withHome(@Nullable Home pc) {
        return with(b -> b.home = pc);
    }

    @Override
    public @Nullable PublicAddress publicAddress() {
        return home == null ? publicAddress : home.publicAddress();
    }

    /** Returns the URL to give to people: the public name, or else the advertised address. */
    public String baseUrl(GatewayPool pool) {
        PublicAddress address = publicAddress();
        if (address != null) {
            return address.url();
        }
        String scheme = pool.transport().tls().isPresent() ? "https://" : "http://";
        return scheme + pool.coordinators().stream().findFirst().orElse(host + ":" + port);
    }

    /**
     * Returns the pool's name. A co-operative whose founder chose none goes by its public address,
     * if it has one.
     */
    public String poolName(GatewayPool pool) {
        AccessPolicy access = pool.accessControl().accounts().policy().access();
        return Optional.of(access.profile().name())
                .filter(name -> !name.isEmpty())
                .or(() ->
                        pool.transport()
                                .tls()
                                .map(tls -> tls.self().coop())
                                .filter(name -> !name.equals(CaBootstrap.DEFAULT_NAME)))
                .or(() -> Optional.ofNullable(publicAddress()).map(PublicAddress::host))
                .orElse("");
    }

    private GatewayOptions with(Consumer<Builder> change) {
        Builder builder = new Builder();
        builder.host = host;
        builder.port = port;
        builder.extraAddresses = extraAddresses;
        builder.localAddress = localAddress;
        builder.tunnel = tunnel;
        builder.corsOrigins = corsOrigins;
        builder.downloads = downloads;
        builder.certificateSource = certificateSource;
        builder.exposeRoutes = exposeRoutes;
        builder.timeouts = timeouts;
        builder.aliases = aliases;
        builder.trustedProxies = trustedProxies;
        builder.visitorVisibility = visitorVisibility;
        builder.publicAddress = publicAddress;
        builder.home = home;
        change.accept(builder);
        return builder.build();
    }

    /** The components by name, with their defaults. */
    private static final class Builder {
        String host = "127.0.0.1";
        int port = DEFAULT_PORT;
        List<InetSocketAddress> extraAddresses = List.of();
        @Nullable InetSocketAddress localAddress;
        @Nullable Tunnel tunnel;
        List<String> corsOrigins = List.of(ANY_ORIGIN);
        @Nullable DownloadSource downloads;
        CertificateSource certificateSource = new CertificateSource.PoolCa();
        boolean exposeRoutes = true;
        GatewayTimeouts timeouts = GatewayTimeouts.DEFAULT;
        Map<String, String> aliases = Map.of();
        TrustedProxies trustedProxies = TrustedProxies.NONE;
        PageVisibility visitorVisibility = PageVisibility.POOL;
        @Nullable PublicAddress publicAddress;
        @Nullable Home home;

        GatewayOptions build() {
            return new GatewayOptions(
                    host,
                    port,
                    extraAddresses,
                    localAddress,
                    tunnel,
                    corsOrigins,
                    downloads,
                    certificateSource,
                    exposeRoutes,
                    timeouts,
                    aliases,
                    trustedProxies,
                    visitorVisibility,
                    publicAddress,
                    home);
        }
    }
}
