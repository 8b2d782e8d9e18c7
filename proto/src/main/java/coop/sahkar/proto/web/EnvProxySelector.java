package coop.sahkar.proto.web;

import coop.sahkar.proto.Internal;
import io.grpc.HttpConnectProxiedSocketAddress;
import io.grpc.ProxiedSocketAddress;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.net.URLDecoder;
import java.net.UnknownHostException;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Selects proxies from environment variables, as curl does: {@code http_proxy} (lowercase only),
 * {@code https_proxy}, {@code all_proxy} and {@code no_proxy}.
 */
@Internal
public final class EnvProxySelector extends ProxySelector {
    private static final int DEFAULT_PORT = 1080;

    private static final String DISABLED_TUNNEL_AUTH_PROPERTY =
            "jdk.http.auth.tunneling.disabledSchemes";

    static {
        // By default, the JDK does not send Basic credentials to a proxy when tunneling HTTPS.
        if (System.getProperty(DISABLED_TUNNEL_AUTH_PROPERTY) == null) {
            System.setProperty(DISABLED_TUNNEL_AUTH_PROPERTY, "");
        }
    }

    private final Map<String, String> environment;
    private final boolean skipsLocalHosts;

    public EnvProxySelector(Map<String, String> environment) {
        this(environment, false);
    }

    private EnvProxySelector(Map<String, String> environment, boolean skipsLocalHosts) {
        this.environment = Map.copyOf(environment);
        this.skipsLocalHosts = skipsLocalHosts;
    }

    /**
     * Selects proxies for a pool. One on this machine or in a private network is reached directly,
     * and so is any pool if the environment names a kind of proxy that is not supported.
     */
    public static EnvProxySelector forPools(Map<String, String> environment) {
        return new EnvProxySelector(environment, true);
    }

    /**
     * Returns the proxy for an address; null for a direct connection.
     *
     * @throws IOException with a user-facing message, if the proxy setting is invalid
     */
    public @Nullable URI proxyFor(URI address) throws IOException {
        String host = String.valueOf(address.getHost()).toLowerCase(Locale.ROOT);
        String configured =
                "https".equalsIgnoreCase(address.getScheme())
                        ? httpsProxy()
                        : firstNonEmpty("http_proxy", "all_proxy", "ALL_PROXY");
        if (configured.isEmpty() || bypassesProxy(host) || (skipsLocalHosts && isLocal(host))) {
            return null;
        }
        URI proxy = parseProxy(configured);
        if (proxy == null && !skipsLocalHosts) {
            throw new IOException(invalidProxyMessage());
        }
        return proxy;
    }

    private static @Nullable URI parseProxy(String text) {
        try {
            URI proxy = URI.create(text.contains("://") ? text : "http://" + text);
            return "http".equalsIgnoreCase(proxy.getScheme()) && proxy.getHost() != null
                    ? proxy
                    : null;
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    private static boolean isLocal(String host) {
        try {
            return Stream.of(InetAddress.getAllByName(host)).noneMatch(EnvProxySelector::isGlobal);
        } catch (UnknownHostException e) {
            return false; // Behind a proxy, often only the proxy can resolve names.
        }
    }

    /** False for loopback, link-local and private addresses, and for those of carrier-grade NAT. */
    public static boolean isGlobal(InetAddress address) {
        byte[] bytes = address.getAddress();
        boolean shared =
                bytes.length == 4
                        ? bytes[0] == 100 && (bytes[1] & 0xc0) == 64
                        : (bytes[0] & 0xfe) == 0xfc;
        return !shared
                && !address.isLoopbackAddress()
                && !address.isAnyLocalAddress()
                && !address.isLinkLocalAddress()
                && !address.isSiteLocalAddress();
    }

    /** Returns the proxy for a pool's {@code host:port}; empty for a direct connection. */
    public static Optional<URI> ofPool(String address) {
        try {
            return Optional.ofNullable(
                    forPools(System.getenv()).proxyFor(URI.create("https://" + address)));
        } catch (IOException | IllegalArgumentException e) {
            return Optional.empty(); // The connection reports a malformed address.
        }
    }

    /** Returns the tunnel for a gRPC connection to a pool; null for a direct connection. */
    public @Nullable ProxiedSocketAddress tunnelTo(SocketAddress target) throws IOException {
        if (!(target instanceof InetSocketAddress address)) {
            return null;
        }
        String host = address.getHostString();
        URI proxy =
                proxyFor(
                        URI.create(
                                "https://"
                                        + (host.matches("[^\\[]*:.*") ? "[" + host + "]" : host)));
        if (proxy == null) {
            return null;
        }
        HttpConnectProxiedSocketAddress.Builder tunnel =
                HttpConnectProxiedSocketAddress.newBuilder()
                        .setTargetAddress(address)
                        .setProxyAddress(
                                new InetSocketAddress(
                                        InetAddress.getByName(proxy.getHost()), port(proxy)));
        List<String> credentials = credentials(proxy);
        return credentials.isEmpty()
                ? tunnel.build()
                : tunnel.setUsername(credentials.get(0)).setPassword(credentials.get(1)).build();
    }

    /** True if the environment names a proxy for HTTPS. */
    public boolean isConfigured() {
        return !httpsProxy().isEmpty();
    }

    private String httpsProxy() {
        return firstNonEmpty("https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY");
    }

    /** The proxy's port. */
    public static int port(URI proxy) {
        return proxy.getPort() < 0 ? DEFAULT_PORT : proxy.getPort();
    }

    /** The user name and the password; empty if there are none. */
    private static List<String> credentials(URI proxy) {
        String user = proxy.getRawUserInfo();
        if (user == null) {
            return List.of();
        }
        String[] parts = user.split(":", 2);
        return List.of(percentDecode(parts[0]), percentDecode(parts.length == 2 ? parts[1] : ""));
    }

    private static String invalidProxyMessage() {
        return "the proxy that the environment names cannot be used; it should read"
                + " http://HOST:PORT, with USER:PASSWORD@ before HOST if need be";
    }

    private String firstNonEmpty(String... names) {
        for (String name : names) {
            String value = environment.getOrDefault(name, "").strip();
            if (!value.isEmpty()) {
                return value;
            }
        }
        return "";
    }

    private boolean bypassesProxy(String host) {
        String bare = host.replaceAll("[\\[\\]]", "");
        String names = firstNonEmpty("no_proxy", "NO_PROXY").toLowerCase(Locale.ROOT);
        for (String entry : names.split("[,\\s]+", -1)) {
            String name = entry.replaceAll("[\\[\\]]", "").replaceFirst("^\\.", "");
            if (entry.equals("*")
                    || (!name.isEmpty() && (bare.equals(name) || bare.endsWith("." + name)))) {
                return true;
            }
        }
        return false;
    }

    @Override
    public List<Proxy> select(URI address) {
        try {
            URI proxy = proxyFor(address);
            if (proxy == null) {
                return List.of(Proxy.NO_PROXY);
            }

            return List.of(
                    new Proxy(
                            Proxy.Type.HTTP, new InetSocketAddress(proxy.getHost(), port(proxy))));
        } catch (IOException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }

    @Override
    public void connectFailed(URI address, SocketAddress proxy, IOException failure) {
        // the request itself reports the failure
    }

    /**
     * Returns the {@code Proxy-Authorization} value for an address; null if there are no
     * credentials.
     */
    private @Nullable String authorizationFor(URI address) {
        try {
            URI proxy = proxyFor(address);
            if (proxy == null || credentials(proxy).isEmpty()) {
                return null;
            }
            byte[] bytes = String.join(":", credentials(proxy)).getBytes(StandardCharsets.UTF_8);
            return "Basic " + Base64.getEncoder().encodeToString(bytes);
        } catch (IOException e) {
            return null;
        }
    }

    /**
     * Adds the proxy's credentials to a request, if there are any. The JDK sends them only to the
     * proxy.
     */
    public HttpRequest.Builder newRequest(URI address) {
        HttpRequest.Builder request = HttpRequest.newBuilder(address);
        String authorization = authorizationFor(address);
        return authorization == null
                ? request
                : request.header("Proxy-Authorization", authorization);
    }

    private static String percentDecode(String text) {
        return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
    }
}
