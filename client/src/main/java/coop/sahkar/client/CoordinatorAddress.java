package coop.sahkar.client;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The network address of a coordinator.
 *
 * @param host a host name or IP address; IPv6 without brackets
 * @param port 1 to 65535
 */
public record CoordinatorAddress(String host, int port) {
    /** The default coordinator port. */
    public static final int DEFAULT_PORT = 7311;

    private static final int HTTPS_PORT = 443;

    public CoordinatorAddress {
        if (host.isBlank() || port < 1 || port > 65_535) {
            throw new IllegalArgumentException("not a coordinator's address: " + host + ":" + port);
        }
    }

    /**
     * Parses {@code http://host:port}, {@code host:port} or {@code host}.
     *
     * @throws IllegalArgumentException if the text has none of these forms
     */
    public static CoordinatorAddress parse(String text) {
        String trimmed = text.strip();
        if (isHttps(trimmed)) {
            throw new IllegalArgumentException(
                    "%s: write host:port instead; to use TLS, also specify the CA certificate (ca.pem)"
                            .formatted(trimmed));
        }
        return parse(
                text,
                trimmed.contains("://") ? trimmed.replaceFirst("/v1/?$", "") : "http://" + trimmed,
                "http",
                DEFAULT_PORT);
    }

    /**
     * Parses an address with any scheme, or without one.
     *
     * @throws IllegalArgumentException if neither {@link #parse} nor {@link #parseHttps} accepts it
     */
    public static CoordinatorAddress parseAny(String text) {
        return isHttps(text) ? parseHttps(text) : parse(text);
    }

    /** True if the text starts with {@code https://}. */
    public static boolean isHttps(String text) {
        return text.strip().toLowerCase(Locale.ROOT).startsWith("https://");
    }

    /**
     * Parses {@code https://host} or {@code https://host:port}, with or without {@code /v1}. The
     * result has no scheme: the caller must choose TLS.
     *
     * @throws IllegalArgumentException if the text has none of these forms
     */
    public static CoordinatorAddress parseHttps(String text) {
        return parse(text, text.strip().replaceFirst("/v1/?$", ""), "https", HTTPS_PORT);
    }

    private static CoordinatorAddress parse(
            String text, String url, String scheme, int defaultPort) {
        try {
            URI uri = new URI(url);
            String path = uri.getPath();
            if (scheme.equalsIgnoreCase(uri.getScheme())
                    && uri.getHost() != null
                    && (path.isEmpty() || path.equals("/"))) {
                String host = uri.getHost().replaceAll("^\\[|]$", "");
                return new CoordinatorAddress(
                        host, uri.getPort() == -1 ? defaultPort : uri.getPort());
            }
        } catch (URISyntaxException | IllegalArgumentException e) {
            throw invalidAddress(text, e);
        }
        throw invalidAddress(text, null);
    }

    private static IllegalArgumentException invalidAddress(String text, @Nullable Exception cause) {
        return new IllegalArgumentException(
                "\"%s\" is not a coordinator's address; write host:port or http://host:port"
                        .formatted(text),
                cause);
    }

    /** Returns {@code host:port}, with brackets around an IPv6 address. */
    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
