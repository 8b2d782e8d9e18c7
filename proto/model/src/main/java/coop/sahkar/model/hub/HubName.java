package coop.sahkar.model.hub;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * A hub model reference as a user types it.
 *
 * @param repository {@code USER/REPO}
 * @param revision a branch, tag or commit
 * @param path a file or folder in the repository; empty for any
 * @param quantization such as {@code Q4_K_M}; empty for a default
 */
public record HubName(String repository, String revision, String path, String quantization) {
    private static final String MAIN = "main";
    private static final Pattern SEGMENT = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,95}");

    /** URL path segments that are followed by a revision and a path. */
    private static final List<String> URL_VIEWS = List.of("tree", "blob", "resolve", "raw");

    /**
     * Parses {@code hf.co/USER/REPO:Q4_K_M} or {@code USER/REPO}, each optionally followed by a
     * file name, or the URL of a hub page.
     *
     * @param mirror the host of the configured hub mirror
     * @return empty if the input has none of these forms
     */
    public static Optional<HubName> of(String input, String mirror) {
        String text = input.strip().replaceFirst("[?#].*$", "");
        boolean isUrl = text.matches("(?i)https?://.*");
        text = text.replaceFirst("(?i)^(https?|hf)://", "").replaceAll("/+$", "");
        String host = text.replaceFirst("/.*", "").toLowerCase(Locale.ROOT);
        boolean hasHubHost = HubEndpoint.isHub(host) || (isUrl && host.equals(mirror));
        if (isUrl && !hasHubHost) {
            return Optional.empty();
        }
        return ofPath(
                hasHubHost ? text.substring(Math.min(text.length(), host.length() + 1)) : text);
    }

    private static Optional<HubName> ofPath(String text) {
        int colon = text.lastIndexOf(':');
        String quantization = colon < 0 ? "" : text.substring(colon + 1);
        String[] segments = (colon < 0 ? text : text.substring(0, colon)).split("/", 3);
        if (segments.length < 2
                || !SEGMENT.matcher(segments[0]).matches()
                || !SEGMENT.matcher(segments[1]).matches()
                || (colon >= 0 && !SEGMENT.matcher(quantization).matches())) {
            return Optional.empty();
        }
        String repository = segments[0] + "/" + segments[1];
        String requested = quantization.equalsIgnoreCase("latest") ? "" : quantization;
        String rest = segments.length == 3 ? segments[2] : "";
        String[] page = rest.split("/", 3);
        if (page.length >= 2 && URL_VIEWS.contains(page[0])) {
            String path = page.length == 3 ? decode(page[2]) : "";
            return Optional.of(new HubName(repository, decode(page[1]), path, requested));
        }
        return Optional.of(new HubName(repository, MAIN, decode(rest), requested));
    }

    private static String decode(String text) {
        try {
            return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException e) {
            return text;
        }
    }

    /** The reference for display. */
    @Override
    public String toString() {
        return "hf.co/"
                + repository
                + (path.isEmpty() ? "" : "/" + path)
                + (quantization.isEmpty() ? "" : ":" + quantization);
    }
}
