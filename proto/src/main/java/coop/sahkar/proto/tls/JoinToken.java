package coop.sahkar.proto.tls;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.Internal;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.JoinTokenContent;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.List;
import java.util.stream.Stream;

/**
 * A one-line token that lets a node join a co-operative. It is a bearer secret: protect it like a
 * password until it is used up or expires.
 *
 * @param coordinators the coordinators' addresses, {@code host:port}
 * @param fingerprint the SHA-256 of the CA certificate
 * @param secret the secret that the coordinator verifies
 * @param role the role of the joining node
 */
@SuppressWarnings("ArrayRecordComponent") // never compared
@Internal
public record JoinToken(List<String> coordinators, byte[] fingerprint, byte[] secret, Role role) {
    /** The prefix of a token's text. */
    public static final String PREFIX = "sahkar-join-";

    /** The length of a secret. */
    public static final int SECRET_BYTES = 24;

    private static final int HASH_BYTES = 32;
    private static final int MAX_CHARS = 4096;
    private static final int MAX_COORDINATORS = 16;

    public JoinToken {
        coordinators = List.copyOf(coordinators);
    }

    /** Creates a token for the co-operative with this CA certificate. */
    public static JoinToken of(
            List<String> coordinators, X509Certificate authority, byte[] secret, Role role) {
        try {
            return new JoinToken(
                    coordinators, PinnedTrustManager.fingerprint(authority), secret, role);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the CA certificate cannot be encoded", e);
        }
    }

    /**
     * Parses a token.
     *
     * @throws IllegalArgumentException if it is malformed; the message does not reveal its contents
     */
    public static JoinToken parse(String text) {
        String line = text.strip();
        if (!line.startsWith(PREFIX) || line.length() > MAX_CHARS) {
            throw new IllegalArgumentException(
                    "that is not a join token; a join token begins with " + PREFIX);
        }
        try {
            JoinTokenContent content =
                    JoinTokenContent.parseFrom(decode(line.substring(PREFIX.length())));
            List<String> coordinators = content.getCoordinatorsList();
            if (content.getFingerprint().size() != HASH_BYTES
                    || content.getSecret().size() != SECRET_BYTES
                    || coordinators.isEmpty()
                    || coordinators.size() > MAX_COORDINATORS
                    || coordinators.stream().anyMatch(c -> c.length() > Limits.MAX_ENDPOINT)) {
                throw new IllegalArgumentException("the join token is incomplete");
            }
            return new JoinToken(
                    coordinators,
                    content.getFingerprint().toByteArray(),
                    content.getSecret().toByteArray(),
                    Role.fromWire(content.getRole()));
        } catch (InvalidProtocolBufferException e) {
            throw malformed(e);
        }
    }

    private static byte[] decode(String base64) {
        try {
            return Base64.getUrlDecoder().decode(base64);
        } catch (IllegalArgumentException e) {
            throw malformed(e);
        }
    }

    private static IllegalArgumentException malformed(Exception cause) {
        return new IllegalArgumentException("the join token is malformed", cause);
    }

    /** Whether the token's fingerprint matches this CA certificate. */
    public boolean isFor(X509Certificate authority) {
        try {
            return MessageDigest.isEqual(fingerprint, PinnedTrustManager.fingerprint(authority));
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    /** Returns a copy that tries these addresses first: its own coordinators may be gone. */
    public JoinToken preferring(List<String> addresses) {
        return new JoinToken(
                Stream.concat(addresses.stream(), coordinators.stream()).distinct().toList(),
                fingerprint,
                secret,
                role);
    }

    /** The token as a line of text. */
    public String text() {
        JoinTokenContent content =
                JoinTokenContent.newBuilder()
                        .addAllCoordinators(coordinators)
                        .setFingerprint(ByteString.copyFrom(fingerprint))
                        .setSecret(ByteString.copyFrom(secret))
                        .setRole(role.toWire())
                        .build();
        return PREFIX
                + Base64.getUrlEncoder().withoutPadding().encodeToString(content.toByteArray());
    }

    /** The SHA-256 of a secret, which is stored in place of the secret. */
    public static byte[] hash(byte[] secret) {
        return Sha256.newDigest().digest(secret);
    }

    /** Omits the secret, so it is safe to log. */
    @Override
    public String toString() {
        return "a token for a %s at %s".formatted(role.word(), String.join(", ", coordinators));
    }
}
