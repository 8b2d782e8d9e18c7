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
        if (trimmed.toLowerCase(Locale.ROOT).startsWith("https://")) {
            throw new IllegalArgumentException(
                    "%s: write host:port instead; to use TLS, also specify the CA certificate (ca.pem)"
                            .formatted(trimmed));
        }
        try {
            URI uri = new URI(trimmed.contains("://") ? trimmed : "http://" + trimmed);
            String path = uri.getPath();
            boolean isHttp = "http".equalsIgnoreCase(uri.getScheme());
            if (isHttp && uri.getHost() != null && (path.isEmpty() || path.equals("/"))) {
                String host = uri.getHost().replaceAll("^\\[|]$", "");
                return new CoordinatorAddress(
                        host, uri.getPort() == -1 ? DEFAULT_PORT : uri.getPort());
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
