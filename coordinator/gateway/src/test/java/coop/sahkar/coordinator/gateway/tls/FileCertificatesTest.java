package coop.sahkar.coordinator.gateway.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.gateway.core.CertificateSource.PemFiles;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.OpenSsl;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FileCertificatesTest {
    private static final String NAME = "pool.example.org";
    private static final Instant SOON = ManualTime.START.plusSeconds(1_000);
    private static final Instant LATER = ManualTime.START.plusSeconds(2_000);

    @TempDir Path folder;
    private PemFiles files;

    @BeforeEach
    void nameFiles() {
        files = new PemFiles(folder.resolve("fullchain.pem"), folder.resolve("privkey.pem"));
    }

    private void check() throws Exception {
        FileCertificates.check(files, NAME, ManualTime.START);
    }

    @Test
    void keepsThePreviousPairUntilTheNewOneIsComplete() throws Exception {
        TestCertificate.create("EC", NAME, SOON).write(files);
        TestCertificate next = TestCertificate.create("EC", "*.example.org", LATER);
        try (ManualTime time = new ManualTime()) {
            FileCertificates source = new FileCertificates(files, NAME, time);
            ServerCertificate first = Objects.requireNonNull(source.certificate());

            Files.delete(files.chain());
            source.refresh();
            assertThat(source.problem()).contains("is missing");
            Files.writeString(files.chain(), next.chain().substring(0, 200));
            source.refresh();
            assertThat(source.problem()).contains("truncated");
            Files.writeString(files.chain(), next.chain());
            source.refresh();
            assertThat(source.problem()).contains("does not belong");
            assertThat(source.certificate()).isSameAs(first);

            Files.writeString(files.key(), next.key());
            source.refresh();
            assertThat(source.problem()).isNull();
            assertThat(Objects.requireNonNull(source.certificate()).expiresAt()).isEqualTo(LATER);
        }
    }

    @Test
    void explainsUnusableFiles() throws Exception {
        TestCertificate.create("EC", "*.pool.example.org", SOON).write(files);
        assertThatThrownBy(this::check).hasMessageContaining("not for " + NAME);
        TestCertificate.create("EC", NAME, ManualTime.START).write(files);
        assertThatThrownBy(this::check).hasMessageContaining("expired");
        TestCertificate.create("Ed25519", NAME, SOON).write(files);
        assertThatThrownBy(this::check).hasMessageContaining("RSA or EC");
        files = new PemFiles(files.key(), files.chain());
        assertThatThrownBy(this::check).hasMessageContaining("no PEM certificate");
    }

    @Test
    @SystemStage
    void readsTheKeyFormatsOfOpenSsl() throws Exception {
        Path key = files.key();
        for (List<Object> generate :
                List.<List<Object>>of(
                        List.of("genrsa", "-out", key, "2048"),
                        List.of("genrsa", "-traditional", "-out", key, "2048"),
                        List.of("ecparam", "-genkey", "-name", "prime256v1", "-out", key),
                        List.of(
                                "ecparam",
                                "-genkey",
                                "-noout",
                                "-name",
                                "secp384r1",
                                "-out",
                                key))) {
            OpenSsl.run(generate.toArray());
            OpenSsl.run(
                    "req",
                    "-x509",
                    "-key",
                    key,
                    "-subj",
                    "/CN=test",
                    "-text",
                    "-addext",
                    "subjectAltName=DNS:" + NAME,
                    "-out",
                    files.chain());
            FileCertificates.check(files, NAME, Instant.now());
        }
        Path both =
                Files.writeString(
                        folder.resolve("both.pem"),
                        Files.readString(key) + Files.readString(files.chain()));
        FileCertificates.check(new PemFiles(both, both), NAME, Instant.now());

        OpenSsl.run("genrsa", "-aes128", "-passout", "pass:secret", "-out", key, "2048");
        assertThatThrownBy(this::check).hasMessageContaining("passphrase");
    }
}
