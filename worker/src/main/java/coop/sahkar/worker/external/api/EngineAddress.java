package coop.sahkar.worker.external.api;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Locale;
import java.util.regex.Pattern;

/**
 * Where an external engine listens. Only the donor chooses it.
 *
 * @param url the server's root, without {@code /v1} or a final slash
 * @param key the engine's API key, which is sent nowhere else; empty for none
 */
public record EngineAddress(URI url, String key) {
    private static final int MAX_PORT = 65_535;
    private static final String EXAMPLE = "Write it like http://localhost:11434.";
    private static final Pattern API_PATH =
            Pattern.compile(
                    "(/v1(/chat/completions|/completions|/responses|/messages|/models)?"
                            + "|/api(/generate|/chat|/tags)?|/completion)?/*$");

    /**
     * Parses an address as people paste it: the scheme is optional, and an API's path is removed.
     *
     * @throws IllegalArgumentException with a message that repeats neither argument, since both may
     *     hold a secret
     */
    public static EngineAddress parse(String text, String key) {
        String address = text.strip();
        URI url;
        try {
            url = new URI(address.contains("://") ? address : "http://" + address);
        } catch (URISyntaxException _) {
            throw new IllegalArgumentException("The engine's address is not a URL. " + EXAMPLE);
        }
        String scheme = String.valueOf(url.getScheme()).toLowerCase(Locale.ROOT);
        String authority = String.valueOf(url.getRawAuthority());
        require(
                scheme.equals("http") || scheme.equals("https"),
                "The engine's address must start with http:// or https://.");
        require(
                !authority.contains("@"),
                "The engine's address must not hold a user or password. Give its API key"
                        + " separately.");
        require(
                url.getHost() != null && url.getPort() != 0 && url.getPort() <= MAX_PORT,
                "The engine's address has no valid host and port. " + EXAMPLE);
        require(
                url.getRawQuery() == null,
                "The engine's address must not have a query. " + EXAMPLE);
        require(
                key.strip().chars().allMatch(c -> c >= ' ' && c <= '~'),
                "The engine's API key must be one line of ASCII characters.");
        String prefix = API_PATH.matcher(url.getRawPath()).replaceFirst("");
        return new EngineAddress(URI.create(scheme + "://" + authority + prefix), key.strip());
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }

    @Override
    public String toString() {
        return url.toString();
    }
}
