package coop.sahkar.coordinator.gateway.tls;

import static coop.sahkar.coordinator.gateway.tls.TlsNode.NAME;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.core.CertificateSource.Acme;
import coop.sahkar.coordinator.gateway.tls.CertificateStatus.Source;
import coop.sahkar.testing.Pebble;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Issuance and renewal against Pebble, whose certificates last five years. */
@SystemStage
class AcmeTest {
    private static final Duration REFRESH = Duration.ofSeconds(PublicCertificates.REFRESH_SECONDS);
    private static final Duration BEFORE_RENEWAL = Duration.ofDays(3 * 365);
    private static final Duration UNTIL_RENEWAL = Duration.ofDays(183);

    @TempDir Path folder;
    private final Deque<AutoCloseable> resources = new ArrayDeque<>();
    private Pebble pebble;
    private TlsNode node;

    @BeforeEach
    void start() throws Exception {
        assumeTrue(Pebble.isInstalled(), "needs pebble and openssl");
        int port = FreePort.pick();
        pebble = own(Pebble.start(folder.resolve("pebble"), port));
        node = own(TlsNode.found(folder.resolve("c1"), port));
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable resource : resources) {
            resource.close();
        }
    }

    private <T extends AutoCloseable> T own(T resource) {
        resources.push(resource);
        return resource;
    }

    private void serve(TlsNode target, String name) {
        target.serve(
                name,
                new Acme(
                        name,
                        pebble.directory(),
                        pebble.directoryRoot(),
                        "asha@example.org",
                        target.data.resolve("acme")));
    }

    private X509Certificate awaitCertificate(TlsNode target, int number, String name)
            throws IOException {
        String earlier = target.status().problem();
        await().failFast(() -> assertThat(target.status().problem()).isIn(null, earlier))
                .until(() -> target.notes.size() >= number);
        return target.browse(name, pebble.root());
    }

    @Test
    void issuesKeepsAcrossRestartsRenewsAndFollowsANewName() throws Exception {
        serve(node, NAME);
        assertThat(node.status().trusted()).isFalse();
        node.startCertificates();
        X509Certificate first = awaitCertificate(node, 1, NAME);
        assertThat(node.get(pebble.root(), "/health/certificate"))
                .contains(
                        "{\"source\":\"acme\",\"trusted\":true,\"expires_at\":%d,\"problem\":null}"
                                .formatted(first.getNotAfter().toInstant().getEpochSecond()));
        assertThat(Files.getPosixFilePermissions(node.data.resolve("acme/" + NAME + ".pem")))
                .isEqualTo(PosixFilePermissions.fromString("rw-------"));

        serve(node, NAME);
        node.time.jump(BEFORE_RENEWAL);
        node.startCertificates();
        assertThat(node.browse(NAME, pebble.root())).isEqualTo(first);

        node.time.jump(UNTIL_RENEWAL);
        assertThat(awaitCertificate(node, 2, NAME).getPublicKey())
                .isNotEqualTo(first.getPublicKey());
        assertThat(pebble.orders()).isEqualTo(2);

        serve(node, "new.test");
        node.startCertificates();
        assertThat(awaitCertificate(node, 3, "new.test")).isNotEqualTo(first);
        assertThat(pebble.orders()).isEqualTo(3);
    }

    @Test
    void aFailedValidationIsExplainedAndRetriedAfterABackoff() throws Exception {
        pebble.resolve(NAME, "127.0.0.9");
        serve(node, NAME);
        node.startCertificates();
        await().until(() -> node.status().problem() != null);
        node.time.pause();

        assertThat(node.status().source()).isEqualTo(Source.POOL);
        assertThat(node.get(node.poolCa(), "/health/certificate"))
                .contains(
                        "\"trusted\":false", "Cannot get a certificate for pool.test", "port 443");
        assertThat(node.get(node.poolCa(), "/metrics")).contains("sahkar_certificate_failing 1");

        pebble.resolve(NAME, "127.0.0.1");
        node.time.advance(REFRESH.multipliedBy(2));
        assertThat(pebble.orders()).isEqualTo(1);

        node.time.resume().jump(Duration.ofMinutes(1));
        var _ = awaitCertificate(node, 1, NAME);
        assertThat(node.get(pebble.root(), "/metrics")).contains("sahkar_certificate_failing 0");
    }

    @Test
    void anUntrustedDirectoryNamesTheOptionThatFixesIt() {
        node.serve(NAME, new Acme(NAME, pebble.directory(), null, null, node.data.resolve("acme")));
        node.startCertificates();
        await().until(() -> node.status().problem() != null);
        assertThat(node.status().problem()).contains("--acme-ca");
    }

    @Test
    void threeCoordinatorsShareOneCertificateWhereverTheChallengeArrives() throws Exception {
        serve(node, NAME);
        TlsNode second = own(node.join(folder.resolve("c2"), "c2", "127.0.0.2"));
        serve(second, NAME);
        TlsNode third = own(node.join(folder.resolve("c3"), "c3", "127.0.0.3"));
        serve(third, NAME);
        List<TlsNode> nodes = List.of(node, second, third);
        await().until(() -> nodes.stream().allMatch(n -> n.coordinator.coordinators().size() == 3));

        pebble.resolve(NAME, "127.0.0.3");
        node.startCertificates();
        X509Certificate first = awaitCertificate(node, 1, NAME);
        for (TlsNode other : List.of(second, third)) {
            other.startCertificates();
            assertThat(awaitCertificate(other, 1, NAME)).isEqualTo(first);
        }

        // All become due during one order. The CA connects to the first, whose clock has
        // already jumped: a later jump would expire the challenge.
        pebble.resolve(NAME, "127.0.0.1");
        nodes.forEach(n -> n.time.jump(BEFORE_RENEWAL.plus(UNTIL_RENEWAL)));
        X509Certificate renewed = awaitCertificate(node, 2, NAME);
        assertThat(renewed).isNotEqualTo(first);
        for (TlsNode other : List.of(second, third)) {
            other.time.jump(REFRESH);
            assertThat(awaitCertificate(other, 2, NAME)).isEqualTo(renewed);
        }
        assertThat(pebble.orders()).isEqualTo(2);
    }

    @Test
    void anIpAddressGetsACertificateAndTheOperatorCanHaveItRenewed() throws Exception {
        serve(node, "127.0.0.1");
        node.startCertificates();
        X509Certificate first = awaitCertificate(node, 1, "127.0.0.1");

        Files.createFile(node.data.resolve("acme").resolve(Acme.RENEWAL_REQUEST));
        node.time.jump(REFRESH);

        assertThat(awaitCertificate(node, 2, "127.0.0.1")).isNotEqualTo(first);
        assertThat(pebble.orders()).isEqualTo(2);
    }

    /** This release of Pebble has no renewal information, so a server in front of it adds that. */
    @Test
    void renewalFollowsTheCasRenewalInformation() throws Exception {
        HttpServer front =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        String base = "http://127.0.0.1:" + front.getAddress().getPort();
        String directory =
                pebble.directoryJson()
                        .replaceFirst("\\{", "{\"renewalInfo\": \"%s/info\",".formatted(base));
        Instant now = node.time.now();
        String window =
                "{\"suggestedWindow\": {\"start\": \"%s\", \"end\": \"%s\"}}"
                        .formatted(now.plus(Duration.ofDays(2)), now.plus(Duration.ofDays(3)));
        AtomicInteger polls = new AtomicInteger();
        front.createContext(
                "/",
                exchange -> {
                    try (exchange) {
                        boolean info = exchange.getRequestURI().getPath().startsWith("/info/");
                        exchange.getResponseHeaders().set("Content-Type", "application/json");
                        exchange.sendResponseHeaders(200, 0);
                        exchange.getResponseBody()
                                .write(
                                        (info ? window : directory)
                                                .getBytes(StandardCharsets.UTF_8));
                        polls.addAndGet(info ? 1 : 0);
                    }
                });
        front.start();
        AutoCloseable _ = own(() -> front.stop(0));
        node.serve(
                NAME,
                new Acme(
                        NAME,
                        URI.create(base),
                        pebble.directoryRoot(),
                        null,
                        node.data.resolve("acme")));
        node.startCertificates();
        X509Certificate first = awaitCertificate(node, 1, NAME);

        node.time.jump(AcmeCertificates.RENEWAL_INFO_INTERVAL);
        await().until(() -> polls.get() == 1);
        assertThat(pebble.orders()).isEqualTo(1);
        node.time.jump(Duration.ofDays(3));

        assertThat(awaitCertificate(node, 2, NAME)).isNotEqualTo(first);
    }
}
