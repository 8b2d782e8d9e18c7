package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Optional;

/**
 * The directory that stores a node's identity, readable only by its owner. It holds {@code
 * node-key} (the permanent identity key), {@code credentials.pem} (the TLS certificate and its
 * key), {@code ca.pem} (the public CA certificate), {@code coordinators} (their addresses) and, on
 * coordinators that issue certificates, {@code authority.pem} (the CA key).
 */
@Internal
public final class NodeFolder {
    /** The directory's name inside a node's data directory. */
    public static final String NAME = "tls";

    private static final String CREDENTIALS = "credentials.pem";

    /** More than the total size of all files. */
    private static final int REQUIRED_SPACE_BYTES = 64 * 1024;

    private static final String AUTHORITY = "authority.pem";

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
                Files.writeString(publicCertificate(), Pem.encode(credentials.authority()));
            }
            if (!coordinators.isEmpty()) {
                Files.writeString(
                        folder.resolve("coordinators"), String.join("\n", coordinators) + "\n");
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
                Files.writeString(
                        publicCertificate(), Pem.encode(authority.certificateForClients()));
            }
        } catch (IOException | GeneralSecurityException e) {
            throw unusable(publicCertificate(), e);
        }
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

    private static IdentityException unusable(Path file, Exception e) {
        return new IdentityException("%s cannot be used (%s)".formatted(file, e.getMessage()), e);
    }
}
