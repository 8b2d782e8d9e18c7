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
 * The proxies that the environment names, as curl reads it: {@code http_proxy} (in small letters
 * only), {@code https_proxy}, {@code all_proxy} and {@code no_proxy}.
 */
final class EnvProxySelector extends ProxySelector {
    private static final int USUAL_PORT = 1080;

    private final Map<String, String> environment;

    EnvProxySelector(Map<String, String> environment) {
        this.environment = Map.copyOf(environment);
    }

    /**
     * The proxy for an address; null for none.
     *
     * @throws IOException in a sentence, if it cannot be used
     */
    @Nullable URI proxyFor(URI address) throws IOException {
        String host = String.valueOf(address.getHost()).toLowerCase(Locale.ROOT);
        String said =
                "https".equalsIgnoreCase(address.getScheme())
                        ? first("https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")
                        : first("http_proxy", "all_proxy", "ALL_PROXY");
        if (said.isEmpty() || spared(host)) {
            return null;
        }
        try {
            URI proxy = URI.create(said.contains("://") ? said : "http://" + said);
            if ("http".equalsIgnoreCase(proxy.getScheme()) && proxy.getHost() != null) {
                return proxy;
            }
        } catch (IllegalArgumentException e) {
            throw new IOException(unusable(), e);
        }
        throw new IOException(unusable());
    }

    private static String unusable() {
        return "the proxy that the environment names cannot be used; it should read"
                + " http://HOST:PORT, with USER:PASSWORD@ before HOST if need be";
    }

    private String first(String... names) {
        for (String name : names) {
            String value = environment.getOrDefault(name, "").strip();
            if (!value.isEmpty()) {
                return value;
            }
        }
        return "";
    }

    private boolean spared(String host) {
        String bare = host.replaceAll("[\\[\\]]", "");
        String names = first("no_proxy", "NO_PROXY").toLowerCase(Locale.ROOT);
        for (String one : names.split("[,\\s]+", -1)) {
            String name = one.replaceAll("[\\[\\]]", "").replaceFirst("^\\.", "");
            if (one.equals("*")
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
            int port = proxy.getPort() < 0 ? USUAL_PORT : proxy.getPort();
            return List.of(
                    new Proxy(Proxy.Type.HTTP, new InetSocketAddress(proxy.getHost(), port)));
        } catch (IOException e) {
            throw new IllegalArgumentException(e.getMessage(), e);
        }
    }

    @Override
    public void connectFailed(URI address, SocketAddress proxy, IOException failure) {
        // whoever asked hears of it
    }

    /** What lets an address's proxy see who asks; null if it need not. */
    @Nullable String loginFor(URI address) {
        try {
            URI proxy = proxyFor(address);
            String user = proxy == null ? null : proxy.getRawUserInfo();
            if (user == null) {
                return null;
            }
            String[] parts = user.split(":", 2);
            String pair = decoded(parts[0]) + ":" + decoded(parts.length == 2 ? parts[1] : "");
            byte[] bytes = pair.getBytes(StandardCharsets.UTF_8);
            return "Basic " + Base64.getEncoder().encodeToString(bytes);
        } catch (IOException e) {
            return null;
        }
    }

    private static String decoded(String text) {
        return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
    }
}
