package coop.sahkar.worker.web;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Selects proxies from environment variables, as curl does: {@code http_proxy} (lowercase only),
 * {@code https_proxy}, {@code all_proxy} and {@code no_proxy}.
 */
final class EnvProxySelector extends ProxySelector {
    private static final int DEFAULT_PORT = 1080;

    private final Map<String, String> environment;

    EnvProxySelector(Map<String, String> environment) {
        this.environment = Map.copyOf(environment);
    }

    /**
     * Returns the proxy for an address; null for a direct connection.
     *
     * @throws IOException with a user-facing message, if the proxy setting is invalid
     */
    @Nullable URI proxyFor(URI address) throws IOException {
        String host = String.valueOf(address.getHost()).toLowerCase(Locale.ROOT);
        String configured =
                "https".equalsIgnoreCase(address.getScheme())
                        ? firstNonEmpty("https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")
                        : firstNonEmpty("http_proxy", "all_proxy", "ALL_PROXY");
        if (configured.isEmpty() || bypassesProxy(host)) {
            return null;
        }
        try {
            URI proxy =
                    URI.create(configured.contains("://") ? configured : "http://" + configured);
            if ("http".equalsIgnoreCase(proxy.getScheme()) && proxy.getHost() != null) {
                return proxy;
            }
        } catch (IllegalArgumentException e) {
            throw new IOException(invalidProxyMessage(), e);
        }
        throw new IOException(invalidProxyMessage());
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
            int port = proxy.getPort() < 0 ? DEFAULT_PORT : proxy.getPort();
            return List.of(
                    new Proxy(Proxy.Type.HTTP, new InetSocketAddress(proxy.getHost(), port)));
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
    @Nullable String authorizationFor(URI address) {
        try {
            URI proxy = proxyFor(address);
            String user = proxy == null ? null : proxy.getRawUserInfo();
            if (user == null) {
                return null;
            }
            String[] parts = user.split(":", 2);
            String credentials =
                    percentDecode(parts[0])
                            + ":"
                            + percentDecode(parts.length == 2 ? parts[1] : "");
            byte[] bytes = credentials.getBytes(StandardCharsets.UTF_8);
            return "Basic " + Base64.getEncoder().encodeToString(bytes);
        } catch (IOException e) {
            return null;
        }
    }

    private static String percentDecode(String text) {
        return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
    }
}
