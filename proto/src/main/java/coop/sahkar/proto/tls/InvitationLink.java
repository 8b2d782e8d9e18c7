package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.Sha256;
import java.security.cert.CertificateEncodingException;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.Locale;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * An invitation link: {@code BASE/invite#SECRET.PIN}. Browsers never send the fragment, so it stays
 * out of access logs, referrers and link previews. Protect the link like a password.
 *
 * @param baseUrl the pool's URL, without a trailing slash
 * @param secret random bits, in base64url
 * @param pin the SHA-256 of the pool's CA certificate, in base64url; empty for a pool without TLS
 */
@Internal
public record InvitationLink(String baseUrl, String secret, String pin) {
    private static final int SECRET_BYTES = 16;
    private static final int MAX_CHARS = 4096;
    private static final String FRAGMENT = "([\\w-]{22})(?:\\.([\\w-]{43}))?";
    private static final Pattern LINK =
            Pattern.compile(
                    "(?i:(https?://[\\w.:\\[\\]-]+))/invite/?(?:\\?[^#\\s]{0,512}?)?(?:#|%23)"
                            + FRAGMENT);
    private static final Pattern ESCAPE = Pattern.compile("%(?:25)?(\\p{XDigit}{2})");
    private static final Pattern LINK_IN_TEXT =
            Pattern.compile(LINK.pattern() + "(?![\\w-]|\\.[\\w-])");

    /** Whitespace, invisible characters and quote marks that mail programs add to wrapped lines. */
    private static final Pattern WRAPPING = Pattern.compile("[\\s\\p{Z}\\p{Cf}>\\\\]+");

    /**
     * Creates a link with a new secret.
     *
     * @param authority the pool's CA certificate; null for a pool without TLS
     */
    public static InvitationLink generate(
            String baseUrl, @Nullable X509Certificate authority, RandomGenerator random) {
        byte[] secret = new byte[SECRET_BYTES];
        random.nextBytes(secret);
        return new InvitationLink(
                baseUrl, encode(secret), authority == null ? "" : pinOf(authority));
    }

    /**
     * Parses a pasted link, which may be quoted, inside a sentence, wrapped over several lines, or
     * inside a link checker's address.
     *
     * @throws IllegalArgumentException if it is malformed; the message does not reveal its contents
     */
    public static InvitationLink parse(String text) {
        String bounded = text.substring(0, Math.min(text.length(), MAX_CHARS));
        return find(bounded)
                .or(() -> find(WRAPPING.matcher(bounded).replaceAll("")))
                .or(() -> find(unescape(WRAPPING.matcher(bounded).replaceAll(""))))
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                bounded.contains("/invite")
                                        ? "the invitation link is incomplete or mistyped; copy all of it, including the part after #"
                                        : "that is not an invitation link; one looks like https://HOST/invite#..."));
    }

    /**
     * Link checkers of mail services put a link, escaped once or twice, in a parameter of their
     * own.
     */
    private static String unescape(String text) {
        return ESCAPE.matcher(text)
                .replaceAll(escape ->
                        Matcher.quoteReplacement(
                                Character.toString(Integer.parseInt(escape.group(1), 16))));
    }

    private static Optional<InvitationLink> find(String text) {
        Matcher link = LINK_IN_TEXT.matcher(text);
        if (!link.find()) {
            return Optional.empty();
        }
        String baseUrl = link.group(1).toLowerCase(Locale.ROOT);
        String pin = link.group(3) == null ? "" : link.group(3);
        return baseUrl.startsWith("https:") && pin.isEmpty()
                ? Optional.empty()
                : Optional.of(new InvitationLink(baseUrl, link.group(2), pin));
    }

    /** Extracts the fragment from a pasted link or fragment, without validating it. */
    public static String fragmentOf(String text) {
        return find(text)
                .map(InvitationLink::fragment)
                .orElseGet(() ->
                        WRAPPING.matcher(
                                        text.substring(text.lastIndexOf('#') + 1)
                                                .replace("%20", ""))
                                .replaceAll("")
                                .replaceAll("%\\p{XDigit}{2}", "")
                                .replaceAll("^[^\\w-]{1,8}|[^\\w-]{1,8}$", ""));
    }

    /** The part after {@code #}, which sign-up takes as its secret. */
    public String fragment() {
        return pin.isEmpty() ? secret : secret + "." + pin;
    }

    /** The link as a line of text. */
    public String text() {
        return baseUrl + "/invite#" + fragment();
    }

    /** Returns a trust manager that accepts only coordinators certified by the pinned CA. */
    public static X509TrustManager trustManager(String pin, LongSupplier unixMillis) {
        return new PinnedTrustManager(Base64.getUrlDecoder().decode(pin), unixMillis);
    }

    /** Returns the pin of a CA certificate. */
    public static String pinOf(X509Certificate authority) {
        try {
            return encode(Sha256.newDigest().digest(authority.getEncoded()));
        } catch (CertificateEncodingException e) {
            throw new IllegalStateException("the CA certificate cannot be encoded", e);
        }
    }

    private static String encode(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }

    /** Omits the secret, so it is safe to log. */
    @Override
    public String toString() {
        return "an invitation to " + baseUrl;
    }
}
