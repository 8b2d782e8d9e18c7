package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Optional;
import org.shredzone.acme4j.util.KeyPairUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The ACME account key and the certificates, in owner-only files. {@code HOST.pem} has the
 * directory URL, the renewal time, the chain and the key, so that one atomic write replaces them
 * all.
 */
final class AcmeStore {
    private static final Logger LOG = LoggerFactory.getLogger(AcmeStore.class);

    /** A certificate, its PEM text with the key, and the time at which it is due for renewal. */
    record Issued(ServerCertificate certificate, String pem, Instant renewAt) {
        static Issued parse(String pem, Instant renewAt) throws IOException {
            return new Issued(ServerCertificate.parse(pem, pem), pem, renewAt);
        }
    }

    private final Acme config;
    private final Path certificateFile;

    AcmeStore(Acme config) {
        this.config = config;
        this.certificateFile = config.folder().resolve(config.host() + ".pem");
    }

    /** Loads the certificate; empty if there is none for this name from this CA. */
    Optional<Issued> load() {
        if (!Files.exists(certificateFile)) {
            return Optional.empty();
        }
        try {
            String[] parts = read(certificateFile).split("\n", 3);
            return parts.length == 3 && parts[0].equals(config.directory().toString())
                    ? Optional.of(Issued.parse(parts[2], Instant.parse(parts[1])))
                    : Optional.empty();
        } catch (IOException | DateTimeParseException e) {
            LOG.warn("{} is unusable and will be replaced: {}", certificateFile, e.getMessage());
            return Optional.empty();
        }
    }

    void save(Issued issued) throws IOException {
        write(certificateFile, config.directory() + "\n" + issued.renewAt() + "\n" + issued.pem());
    }

    /** Loads the account key, or creates one. An account holds nothing that a new one lacks. */
    KeyPair accountKey() throws IOException {
        Path file = config.folder().resolve("account.key");
        if (Files.exists(file)) {
            try {
                KeyPair saved = KeyPairUtils.readKeyPair(new StringReader(read(file)));
                if (saved != null) {
                    return saved;
                }
            } catch (IOException | RuntimeException e) {
                LOG.warn("{} is unusable and will be replaced: {}", file, e.getMessage());
            }
        }
        KeyPair key = AcmeClient.newKey();
        StringWriter pem = new StringWriter();
        KeyPairUtils.writeKeyPair(key, pem);
        write(file, pem.toString());
        return key;
    }

    /** True, once, if the operator has asked for a renewal. */
    boolean takeRenewalRequest() {
        return config.folder().resolve(Acme.RENEWAL_REQUEST).toFile().delete();
    }

    private static String read(Path file) throws IOException {
        return new String(PrivateFiles.read(file), StandardCharsets.UTF_8);
    }

    private void write(Path file, String text) throws IOException {
        PrivateFiles.folder(config.folder());
        PrivateFiles.write(file, text.getBytes(StandardCharsets.UTF_8));
    }
}
