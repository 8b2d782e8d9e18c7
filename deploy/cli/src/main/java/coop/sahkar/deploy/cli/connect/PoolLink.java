package coop.sahkar.deploy.cli.connect;

import coop.sahkar.governance.reply.PoolReplies.About;
import coop.sahkar.proto.tls.InvitationLink;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * What {@code sahkar join} accepts: an invitation, a device link ({@code BASE/account#SECRET.PIN}),
 * or only the pool's URL ({@code BASE} or {@code BASE/#PIN}).
 *
 * @param parts its secret is empty for {@link Type#URL}
 */
public record PoolLink(Type type, InvitationLink parts) {
    private static final Pattern URL =
            Pattern.compile(
                    "(?i:(https?://[\\w.:\\[\\]-]+))(?:/(?:account|join|pool|together|operate|v1))?/?(?:#([\\w-]{43}))?");

    /**
     * A URL without its scheme. The short last label keeps a pasted secret from being looked up as
     * a host name.
     */
    private static final Pattern BARE_URL =
            Pattern.compile(
                    "(?i)(localhost|\\[[\\p{XDigit}:]+]|[a-z0-9.-]{1,253}\\.(?:[a-z]{2,18}|\\d{1,3}))(:\\d{1,5})?(/.*)?");

    /** What the link is for. */
    public enum Type {
        INVITATION,
        DEVICE,
        URL
    }

    /**
     * Parses pasted text as leniently as {@link InvitationLink#parse}.
     *
     * @throws IllegalArgumentException if it is malformed; the message does not reveal its contents
     */
    public static PoolLink parse(String text) {
        Matcher url = URL.matcher(withScheme(text.strip().replaceAll("^[<'\"]|[>'\"]$", "")));
        if (url.matches()) {
            return new PoolLink(
                    Type.URL,
                    new InvitationLink(
                            url.group(1).toLowerCase(Locale.ROOT),
                            "",
                            url.group(2) == null ? "" : url.group(2)));
        }
        String asInvitation = text.replaceFirst("(/|%2F)account(?=/?(#|%23))", "$1invite");
        if (asInvitation.equals(text)) {
            return new PoolLink(Type.INVITATION, InvitationLink.parse(text));
        }
        try {
            return new PoolLink(Type.DEVICE, InvitationLink.parse(asInvitation));
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "the device link is incomplete or mistyped; copy all of it, including the part after #",
                    e);
        }
    }

    private static String withScheme(String text) {
        Matcher bare = BARE_URL.matcher(text);
        return bare.matches() ? (isLoopback(bare.group(1)) ? "http://" : "https://") + text : text;
    }

    private static boolean isLoopback(String host) {
        return host.matches("(?i)localhost|127(\\.\\d{1,3}){3}|\\[::1]");
    }

    /** Whether the connection uses verified TLS, or stays on this machine. */
    public boolean isSecure() {
        return !parts.pin().isEmpty()
                || parts.baseUrl().startsWith("https:")
                || isLoopback(parts.baseUrl().replaceAll("^http://|:\\d+$", ""));
    }

    /** Writes a device link to the pool that {@code GET /v1/about} describes. */
    public static String deviceLink(About about, String secret) {
        String baseUrl = about.baseUrl();
        return baseUrl + "/account#" + new InvitationLink(baseUrl, secret, pinOf(about)).fragment();
    }

    /** Returns the pin of the CA in {@code GET /v1/about}; empty unless there is exactly one. */
    public static String pinOf(About about) {
        byte[] pem = about.caCertificate().orElse("").getBytes(StandardCharsets.UTF_8);
        try {
            Collection<? extends Certificate> certificates =
                    CertificateFactory.getInstance("X.509")
                            .generateCertificates(new ByteArrayInputStream(pem));
            return certificates.size() == 1
                            && certificates.iterator().next() instanceof X509Certificate authority
                    ? InvitationLink.pinOf(authority)
                    : "";
        } catch (CertificateException _) {
            return "";
        }
    }
}
