package coop.sahkar.model.hub;

import java.net.URI;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The Hugging Face endpoint to use. {@code HF_ENDPOINT} selects a mirror, and {@code HF_TOKEN}
 * grants access to gated and private repositories.
 *
 * @param address the base URL, without a trailing slash
 * @param token the access token; empty if none
 */
public record HubEndpoint(URI address, String token) {
    private static final String DEFAULT_ADDRESS = "https://huggingface.co";
    private static final Set<String> HOSTS =
            Set.of("huggingface.co", "www.huggingface.co", "hf.co");

    /**
     * Reads the endpoint from environment variables.
     *
     * @throws IllegalArgumentException with a user-facing message, if {@code HF_ENDPOINT} is
     *     invalid
     */
    public static HubEndpoint of(Map<String, String> environment) {
        String configured = environment.getOrDefault("HF_ENDPOINT", "").strip();
        String address =
                (configured.isEmpty() ? DEFAULT_ADDRESS : configured).replaceAll("/+$", "");
        URI uri;
        try {
            uri = URI.create(address);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(invalidEndpointMessage(address), e);
        }
        boolean isHttp = "https".equals(uri.getScheme()) || "http".equals(uri.getScheme());
        if (!isHttp || uri.getHost() == null || uri.getRawUserInfo() != null) {
            throw new IllegalArgumentException(invalidEndpointMessage(address));
        }
        return new HubEndpoint(uri, environment.getOrDefault("HF_TOKEN", "").strip());
    }

    private static String invalidEndpointMessage(String address) {
        return "HF_ENDPOINT is \"%s\"; it should read https://HOST".formatted(address);
    }

    /** Returns true for the official Hugging Face host names. */
    public static boolean isHub(String host) {
        return HOSTS.contains(host.toLowerCase(Locale.ROOT));
    }

    /**
     * Rewrites a Hugging Face URL to the configured endpoint. Other URLs are returned unchanged.
     */
    public URI mirrored(URI url) {
        boolean isHubUrl = url.getHost() != null && isHub(url.getHost()) && url.getPort() < 0;
        return isHubUrl ? URI.create(address + String.valueOf(url.getRawPath())) : url;
    }

    /** Returns the access token if the URL has the endpoint's origin; otherwise empty. */
    Optional<String> tokenFor(URI url) {
        return token.isEmpty() || !origin(url).equals(origin(address))
                ? Optional.empty()
                : Optional.of(token);
    }

    private static String origin(URI uri) {
        String scheme = String.valueOf(uri.getScheme()).toLowerCase(Locale.ROOT);
        int defaultPort = scheme.equals("https") ? 443 : 80;
        int port = uri.getPort() < 0 ? defaultPort : uri.getPort();
        return scheme + "://" + String.valueOf(uri.getHost()).toLowerCase(Locale.ROOT) + ":" + port;
    }

    /** Omits the token. */
    @Override
    public String toString() {
        return address.toString();
    }
}
