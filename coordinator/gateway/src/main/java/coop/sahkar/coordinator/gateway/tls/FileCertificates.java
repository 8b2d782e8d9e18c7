package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The certificate in the operator's files. It compares contents, not modification times, since
 * tools replace files and symbolic links in many ways. An unusable pair leaves the previous one in
 * place.
 */
public final class FileCertificates implements CertificateProvider {
    private final PemFiles files;
    private final @Nullable String host;
    private final Time time;
    private List<String> loadedTexts = List.of();
    private volatile @Nullable ServerCertificate certificate;
    private volatile @Nullable String problem;

    FileCertificates(PemFiles files, @Nullable String host, Time time) {
        this.files = files;
        this.host = host;
        this.time = time;
        refresh();
    }

    /**
     * Checks that the files can be served.
     *
     * @param host the name that they must cover; null for any
     * @throws IOException with a message for the operator, if not
     */
    public static void check(PemFiles files, @Nullable String host, Instant now)
            throws IOException {
        var _ = parse(read(files), host, now);
    }

    @Override
    public void refresh() {
        try {
            List<String> texts = read(files);
            if (!texts.equals(loadedTexts)) {
                certificate = parse(texts, host, time.now());
                loadedTexts = texts;
            }
            problem = null;
        } catch (IOException e) {
            problem =
                    "Cannot use %s with %s: %s. Fix the files; they are reloaded automatically."
                            .formatted(files.chain(), files.key(), e.getMessage());
        }
    }

    private static List<String> read(PemFiles files) throws IOException {
        return List.of(read(files.chain()), read(files.key()));
    }

    private static String read(Path file) throws IOException {
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw new IOException(file + " is missing or not readable by this user");
        }
        return new String(PrivateFiles.read(file), StandardCharsets.UTF_8);
    }

    private static ServerCertificate parse(List<String> texts, @Nullable String host, Instant now)
            throws IOException {
        ServerCertificate parsed = ServerCertificate.parse(texts.getFirst(), texts.getLast());
        if (parsed.hosts().isEmpty()) {
            throw new IOException("the certificate has no subjectAltName, which browsers require");
        }
        if (host != null && !parsed.covers(host)) {
            throw new IOException(
                    "the certificate is for %s, not for %s"
                            .formatted(String.join(", ", parsed.hosts()), host));
        }
        if (!now.isBefore(parsed.expiresAt())) {
            throw new IOException("the certificate expired at " + parsed.expiresAt());
        }
        return parsed;
    }

    @Override
    public @Nullable ServerCertificate certificate() {
        return certificate;
    }

    @Override
    public @Nullable String problem() {
        return problem;
    }
}
