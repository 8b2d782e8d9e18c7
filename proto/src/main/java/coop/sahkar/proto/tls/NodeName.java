package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.Limits;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The node identity in a certificate, stored as the URI {@code
 * sahkar://co-operative/role/id/enrolment}.
 *
 * @param coop the co-operative's name
 * @param role the node's role
 * @param id the node's id, unique within its role
 * @param enrolment identifies the node's key; revocations refer to it
 */
@Internal
public record NodeName(String coop, Role role, String id, long enrolment) {
    private static final int URI_NAME = 6; // RFC 5280: GeneralName [6] uniformResourceIdentifier
    private static final int MAX_NAMES = 64;
    private static final Pattern COOP = Pattern.compile("[a-z0-9][a-z0-9-]{0,31}");
    private static final Pattern ID =
            Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0," + (Limits.MAX_WORKER_ID - 1) + "}");
    private static final Pattern ADDRESS =
            Pattern.compile("sahkar://([^/]+)/([a-z]+)/([^/]+)/([0-9a-f]{16})");

    /**
     * Validates the names.
     *
     * @throws IllegalArgumentException if the co-operative's name or the id is invalid
     */
    public NodeName {
        if (!COOP.matcher(coop).matches()) {
            throw new IllegalArgumentException(
                    "a co-operative's name has 1 to 32 lower-case letters, digits and hyphens");
        }
        if (!ID.matcher(id).matches()) {
            throw new IllegalArgumentException(
                    "a node's id has 1 to %s letters, digits, dots, hyphens and underscores"
                            .formatted(Limits.MAX_WORKER_ID));
        }
    }

    /**
     * Derives the identity of a node with this key. The enrolment is a hash, so a revoked key
     * cannot get a new one by joining again.
     *
     * @param nodeKey the node's Ed25519 public key, as X.509 SubjectPublicKeyInfo
     */
    public static NodeName of(String coop, Role role, String id, byte[] nodeKey) {
        byte[] label = (role.word() + "/" + id + "/").getBytes(StandardCharsets.UTF_8);
        byte[] hashInput = Arrays.copyOf(label, label.length + nodeKey.length);
        System.arraycopy(nodeKey, 0, hashInput, label.length, nodeKey.length);
        return new NodeName(coop, role, id, ByteBuffer.wrap(JoinToken.hash(hashInput)).getLong());
    }

    /** The URI that is stored in the certificate. */
    public String address() {
        return "sahkar://%s/%s/%s/%016x".formatted(coop, role.word(), id, enrolment);
    }

    /** Reads the identity from a certificate; empty unless it has exactly one. */
    public static Optional<NodeName> of(X509Certificate certificate) {
        try {
            Collection<List<?>> names = certificate.getSubjectAlternativeNames();
            if (names == null || names.size() > MAX_NAMES) {
                return Optional.empty();
            }
            List<String> addresses =
                    names.stream()
                            .filter(name -> name.get(0).equals(URI_NAME))
                            .map(name -> String.valueOf(name.get(name.size() - 1)))
                            .toList();
            return addresses.size() == 1 ? parse(addresses.get(0)) : Optional.empty();
        } catch (CertificateParsingException e) {
            return Optional.empty();
        }
    }

    private static Optional<NodeName> parse(String address) {
        Matcher matcher = ADDRESS.matcher(address);
        if (!matcher.matches()) {
            return Optional.empty();
        }
        try {
            return Role.fromLabel(matcher.group(2))
                    .map(role ->
                            new NodeName(
                                    matcher.group(1),
                                    role,
                                    matcher.group(3),
                                    Long.parseUnsignedLong(matcher.group(4), 16)));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /** The role and id, for messages. */
    @Override
    public String toString() {
        return role.word() + " " + id;
    }
}
