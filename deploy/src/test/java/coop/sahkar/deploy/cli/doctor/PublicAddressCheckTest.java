package coop.sahkar.deploy.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import com.linecorp.armeria.common.TlsKeyPair;
import com.linecorp.armeria.server.Server;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.governance.reply.PoolReplies.Health;
import coop.sahkar.governance.reply.PoolReplies.PublicCertificate;
import coop.sahkar.governance.reply.ReplyJson;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the check against TLS servers on loopback, with names that only this test resolves. */
@SystemStage
class PublicAddressCheckTest {
    private static final String NAME = "pool.test";

    /** The last one is only classified, never connected to. */
    private static final Map<String, String> DNS =
            Map.of(NAME, "127.0.0.1", "other.test", "127.0.0.1", "gateway.test", "203.0.113.7");

    @TempDir private Path scratch = Path.of("");
    private final List<Server> servers = new ArrayList<>();
    private final Instant issued = Instant.now();
    private volatile PublicCertificate certificateStatus = certificate(true, "");
    private Instant now = issued;
    private boolean acceptsWorkers = true;
    private boolean onServer = true;
    private int port;
    private List<String> records = List.of();

    private final class MappedNetwork implements PublicAddressCheck.Network {
        @Override
        public List<InetAddress> resolve(String host) throws UnknownHostException {
            if (host.equals("redundant.test")) {
                return records.stream().map(InetAddress::ofLiteral).toList();
            }
            String address = DNS.get(host);
            if (address == null) {
                throw new UnknownHostException(host);
            }
            return List.of(InetAddress.ofLiteral(address));
        }

        @Override
        public boolean acceptsWorkers(String address) {
            return acceptsWorkers;
        }
    }

    @BeforeEach
    void startPool() throws Exception {
        port = serve("ours");
    }

    @AfterEach
    void stopServers() {
        servers.forEach(Server::close);
    }

    private int serve(String poolId) throws Exception {
        Credentials credentials =
                CaBootstrap.create(
                                scratch.resolve(poolId),
                                poolId,
                                "c",
                                List.of(NAME, "unlisted.test"),
                                issued.toEpochMilli())
                        .credentials()
                        .orElseThrow();
        Health health =
                new Health(
                        "ready",
                        List.of(),
                        Optional.of(poolId),
                        "alpha",
                        Optional.of("alpha"),
                        1,
                        0,
                        0,
                        0);
        Server server =
                Server.builder()
                        .https(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0))
                        .tls(TlsKeyPair.of(credentials.key(), credentials.certificate()))
                        .service("/health", (_, _) -> Json.reply(health))
                        .service("/health/certificate", (_, _) -> Json.reply(certificateStatus))
                        .build();
        servers.add(server);
        server.start().join();
        return server.activeLocalPort();
    }

    private static PublicCertificate certificate(boolean trusted, String problem) {
        return new PublicCertificate(
                "acme", trusted, Optional.empty(), ReplyJson.unlessEmpty(problem));
    }

    private PublicAddressCheck newCheck() {
        return new PublicAddressCheck(
                new MappedNetwork(),
                new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), port),
                onServer,
                (int) TestDefaults.HANG.toMillis(),
                now);
    }

    private PublicAddressCheck check(String host, int publicPort, String gateway)
            throws InterruptedException {
        PublicAddressCheck check = newCheck();
        check.checkPublic(new PublicAddress(host, publicPort), List.of(gateway + ":" + publicPort));
        return check;
    }

    /** Omits the finding that every name on loopback gets. */
    private static List<FindingType> problems(PublicAddressCheck check) {
        return check.findings().stream()
                .map(Finding::type)
                .filter(type -> type != FindingType.PUBLIC_NAME_PRIVATE)
                .toList();
    }

    @Test
    void aWorkingNameIsReportedWithWhatWasNotChecked() throws Exception {
        PublicAddressCheck check = check(NAME, port, NAME);
        assertThat(check.findings())
                .extracting(Finding::type)
                .containsExactly(FindingType.PUBLIC_NAME_PRIVATE);
        assertThat(String.join("\n", check.notes()))
                .contains(
                        "reaches this pool",
                        "valid until",
                        "Not checked: whether browsers",
                        "only from the same network");
    }

    @Test
    void aWrongNamePortOrServerIsFound() throws Exception {
        assertThat(problems(check("unlisted.test", port, "unlisted.test")))
                .containsExactly(FindingType.PUBLIC_NAME_UNRESOLVED);
        assertThat(problems(check(NAME, serve("theirs"), NAME)))
                .containsExactly(FindingType.PUBLIC_NAME_ELSEWHERE);
        try (ReservedPort closed = new ReservedPort()) {
            PublicAddressCheck inside = check(NAME, closed.port(), NAME);
            assertThat(problems(inside)).containsExactly(FindingType.PUBLIC_PORT_UNREACHABLE);
            assertThat(inside.findings()).extracting(Finding::urgency).doesNotContain(Urgency.NOW);
            onServer = false;
            assertThat(check(NAME, closed.port(), NAME).findings())
                    .extracting(Finding::urgency)
                    .contains(Urgency.NOW);
        }
    }

    @Test
    void severalCoordinatorsNeedSeveralServersInDns() {
        assertThat(redundancyProblems(1, "127.0.0.1")).isEmpty();
        assertThat(redundancyProblems(3, "127.0.0.1", "127.0.0.2")).isEmpty();
        assertThat(redundancyProblems(3, "127.0.0.1", "::1"))
                .containsExactly(FindingType.SINGLE_DNS_ADDRESS);
    }

    private List<FindingType> redundancyProblems(int coordinators, String... addresses) {
        records = List.of(addresses);
        PublicAddressCheck check = newCheck();
        check.checkRedundancy(new PublicAddress("redundant.test", port), coordinators);
        return problems(check);
    }

    @Test
    void certificateProblemsAreFound() throws Exception {
        assertThat(problems(check("other.test", port, "other.test")))
                .containsExactly(FindingType.CERTIFICATE_LACKS_NAME);
        PublicAddressCheck withoutPublicName = newCheck();
        withoutPublicName.checkCertificateNames(List.of(NAME, "other.test"));
        assertThat(problems(withoutPublicName)).containsExactly(FindingType.CERTIFICATE_LACKS_NAME);
        certificateStatus = certificate(false, "rate\nlimited.");
        assertThat(check(NAME, port, NAME).findings())
                .extracting(Finding::message)
                .contains("Browsers do not trust the certificate of pool.test (rate limited)");
        certificateStatus = certificate(true, "rate limited");
        now = issued.plus(Duration.ofDays(25));
        assertThat(problems(check(NAME, port, NAME)))
                .containsExactly(
                        FindingType.PUBLIC_CERTIFICATE_EXPIRING,
                        FindingType.PUBLIC_CERTIFICATE_NOT_RENEWED);
        now = issued.plus(Duration.ofDays(31));
        assertThat(problems(check(NAME, port, NAME)))
                .contains(FindingType.PUBLIC_CERTIFICATE_EXPIRED);
    }

    @Test
    void addressesThatWorkersCannotUseAreFound() throws Exception {
        assertThat(problems(check(NAME, port, "gateway.test"))).isEmpty();
        assertThat(problems(check(NAME, port, "other.test")))
                .containsExactly(FindingType.ADVERTISED_PRIVATE);
        acceptsWorkers = false;
        assertThat(problems(check(NAME, port, "gateway.test")))
                .containsExactly(FindingType.ADVERTISED_UNREACHABLE);
        assertThat(PublicAddressCheck.covers("*.example.org", "Pool.example.org")).isTrue();
        assertThat(PublicAddressCheck.covers("*.example.org", "a.pool.example.org")).isFalse();
        assertThat(PublicAddressCheck.covers("2001:db8:0:0:0:0:0:7", "2001:db8::7")).isTrue();
    }
}
