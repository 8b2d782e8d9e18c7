package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The directory that stores a node's identity, readable only by its owner. It holds {@code
 * node-key} (the permanent identity key), {@code credentials.pem} (the TLS certificate and its
 * key), {@code ca.pem} (the public CA certificate), {@code coordinators} (their addresses), {@code
 * revoked} (the revocations that a worker has seen) and, on coordinators that issue certificates,
 * {@code authority.pem} (the CA key) and the empty file {@code share-authority}.
 */
@Internal
public final class NodeFolder {
    /** The directory's name inside a node's data directory. */
    public static final String NAME = "tls";

    private static final String CREDENTIALS = "credentials.pem";

    /** More than the total size of all files. */
    private static final int REQUIRED_SPACE_BYTES = 64 * 1024;

    private static final String AUTHORITY = "authority.pem";
    private static final String SHARE_AUTHORITY = "share-authority";
    private static final String REVOKED = "revoked";

    private final Path folder;

    private NodeFolder(Path folder) {
        this.folder = folder;
    }

    /** Locates the directory inside a node's data directory, without creating it. */
    public static NodeFolder in(Path data) {
        return new NodeFolder(data.resolve(NAME));
    }

    /** The directory's path. */
    public Path path() {
        return folder;
    }

    /** The path of the CA certificate, which may be shared. */
    public Path publicCertificate() {
        return folder.resolve("ca.pem");
    }

    /**
     * Reads the node's credentials; empty if it has not joined a co-operative.
     *
     * @throws IdentityException if the file is unreadable
     */
    public Optional<Credentials> credentials() throws IdentityException {
        Path file = folder.resolve(CREDENTIALS);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            return Optional.of(Credentials.read(file));
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(file, e);
        }
    }

    /** Reads the node's identity key, generating it if needed. */
    public NodeKey key() throws IdentityException {
        Path file = folder.resolve("node-key");
        try {
            PrivateFiles.folder(folder);
            return NodeKey.load(file);
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(file, e);
        }
    }

    /** Checks that a certificate can be saved, because issuing one uses up the join token. */
    void checkDiskSpace() throws IdentityException {
        Path probeFile = folder.resolve("room");
        try {
            PrivateFiles.folder(folder);
            PrivateFiles.write(probeFile, new byte[REQUIRED_SPACE_BYTES]);
            Files.delete(probeFile);
        } catch (IOException e) {
            throw unusable(folder, e);
        }
    }

    /** Saves the credentials, replacing any existing ones. */
    public void keep(Credentials credentials, List<String> coordinators) throws IdentityException {
        try {
            PrivateFiles.folder(folder);
            if (!hasStrictCertificateOf(credentials.authority())) {
                writePublic(publicCertificate(), Pem.encode(credentials.authority()));
            }
            if (!coordinators.isEmpty()) {
                writePublic(folder.resolve("coordinators"), String.join("\n", coordinators) + "\n");
            }
            credentials.write(folder.resolve(CREDENTIALS));
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(folder, e);
        }
    }

    /** Makes {@link #publicCertificate} one that strict clients accept, unless it is already. */
    public void publish(CertificateAuthority authority) throws IdentityException {
        try {
            if (!hasStrictCertificateOf(authority.certificate())) {
                writePublic(publicCertificate(), Pem.encode(authority.certificateForClients()));
            }
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(publicCertificate(), e);
        }
    }

    private static void writePublic(Path file, String text) throws IOException {
        Path partial = file.resolveSibling(file.getFileName() + ".partial");
        DurableFiles.rename(Files.writeString(partial, text), file);
    }

    private boolean hasStrictCertificateOf(X509Certificate authority) {
        try {
            return Pem.certificates(PrivateFiles.read(publicCertificate())).stream()
                    .anyMatch(saved ->
                            saved.getPublicKey().equals(authority.getPublicKey())
                                    && CertificateAuthority.hasKeyIdentifiers(saved));
        } catch (IOException | GeneralSecurityException e) {
            return false; // It is written again.
        }
    }

    /** The coordinators' addresses at the time when the certificate was issued. */
    public List<String> coordinators() throws IdentityException {
        Path file = folder.resolve("coordinators");
        try {
            return Files.exists(file)
                    ? Files.readString(file).lines().filter(l -> !l.isBlank()).toList()
                    : List.of();
        } catch (IOException e) {
            throw unusable(file, e);
        }
    }

    /** Reads {@link #publicCertificate}. */
    X509Certificate authorityCertificate() throws IdentityException {
        try {
            return Pem.certificates(PrivateFiles.read(publicCertificate())).stream()
                    .findFirst()
                    .orElseThrow(() -> new GeneralSecurityException("it contains no certificate"));
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(publicCertificate(), e);
        }
    }

    /** The enrolments that {@link #addRevoked} has saved, oldest first. */
    Set<Long> revoked() throws IdentityException {
        Path file = folder.resolve(REVOKED);
        try {
            Set<Long> enrolments = new LinkedHashSet<>();
            if (Files.exists(file)) {
                Files.readAllLines(file).forEach(line -> enrolments.add(Long.parseLong(line)));
            }
            return enrolments;
        } catch (IOException | NumberFormatException e) {
            throw unusable(file, e);
        }
    }

    /**
     * Saves revoked enrolments for {@link DownloadSignature}, which runs without a connection to a
     * coordinator. None is ever removed, so a revoked coordinator cannot clear its own.
     */
    public void addRevoked(Collection<Long> enrolments) throws IdentityException {
        Set<Long> all = revoked();
        if (all.size() >= Revocations.MAX_REVOKED || !all.addAll(enrolments)) {
            return;
        }
        String text =
                all.stream()
                        .limit(Revocations.MAX_REVOKED)
                        .map(enrolment -> enrolment + "\n")
                        .collect(Collectors.joining());
        try {
            PrivateFiles.write(folder.resolve(REVOKED), text.getBytes(StandardCharsets.US_ASCII));
        } catch (IOException e) {
            throw unusable(folder.resolve(REVOKED), e);
        }
    }

    /** The co-operative's CA, if this node has its key. */
    public Optional<CertificateAuthority> authority(SecureRandom random) throws IdentityException {
        Path file = folder.resolve(AUTHORITY);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            return Optional.of(CertificateAuthority.read(file, random));
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(file, e);
        }
    }

    /** Saves a new CA; fails if one exists. */
    public void keep(CertificateAuthority authority) throws IdentityException {
        Path file = folder.resolve(AUTHORITY);
        try {
            PrivateFiles.folder(folder);
            authority.write(file);
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(file, e);
        }
    }

    /** Whether the CA key may be copied to the other coordinators. */
    public boolean sharesAuthority() {
        return Files.exists(folder.resolve(SHARE_AUTHORITY));
    }

    /** Allows copying the CA key to the other coordinators. */
    public void shareAuthority() throws IdentityException {
        Path file = folder.resolve(SHARE_AUTHORITY);
        try {
            PrivateFiles.write(file, new byte[0]);
        } catch (IOException e) {
            throw unusable(file, e);
        }
    }

    private static IdentityException unusable(Path file, Exception e) {
        return new IdentityException("%s cannot be used (%s)".formatted(file, e.getMessage()), e);
    }
}
