package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.cli.connect.AddressProbe;
import coop.sahkar.worker.agent.config.DetachCause;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConnectionReporterTest {
    private static final String AT = "pool.example:7311";
    private static final String REFUSED = "Connection refused";

    private final List<String> lines = new ArrayList<>();
    private final Queue<Runnable> pendingProbes = new ArrayDeque<>();
    private long now;
    private AddressProbe probeResult = AddressProbe.CONNECTION_REFUSED;

    private ConnectionReporter reporter(boolean encrypted) {
        return new ConnectionReporter(
                _ -> probeResult, encrypted, pendingProbes::add, () -> now, lines::add);
    }

    private void runProbes() {
        while (!pendingProbes.isEmpty()) {
            pendingProbes.remove().run();
        }
    }

    @Test
    void libraryMessagesAreRewritten() {
        probeResult = AddressProbe.TLS;
        String raw = "io exception\nChannel Pipeline: [SslHandler#0, TailContext#0]";
        reporter(true).onDetached(AT, raw, DetachCause.CONNECTION_LOST);
        runProbes();
        assertThat(lines).singleElement().asString().contains("(the connection failed).");
    }

    @ParameterizedTest
    @CsvSource({
        "UNKNOWN_HOST, false, check --coordinator",
        "CONNECTION_REFUSED, false, start it",
        "NO_RESPONSE, false, firewall",
        "OTHER_SERVICE, false, check --coordinator",
        "TLS, false, --join TOKEN",
        "PLAINTEXT, true, another folder with --data",
        "PLAINTEXT, false, has not admitted this worker yet",
        "PLAINTEXT_NO_QUORUM, false, start the coordinators that are down"
    })
    void eachCauseComesWithARemedy(AddressProbe probe, boolean encrypted, String remedy) {
        probeResult = probe;
        reporter(encrypted).onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        runProbes();
        assertThat(lines).singleElement().asString().contains(AT, remedy);
    }

    @Test
    void certificatesAreBlamedOnlyWhenOneWasRejected() {
        probeResult = AddressProbe.TLS;
        ConnectionReporter reporter = reporter(true);
        for (String reason : List.of(REFUSED, REFUSED, "it has not answered", "no leader")) {
            reporter.onDetached(AT, reason, DetachCause.CONNECTION_LOST);
            runProbes();
        }
        assertThat(lines)
                .as("a restarting coordinator")
                .isNotEmpty()
                .noneMatch(line -> line.contains("certificate"));
        reporter.onDetached(AT, "certificate_unknown", DetachCause.CERTIFICATE_REJECTED);
        runProbes();
        assertThat(lines.getLast())
                .contains(AT, "sahkar identity list", "its account deleted", "/join");
    }

    @Test
    void aProxysCertificateIsNotBlamedOnTheCoordinator() {
        probeResult = AddressProbe.TLS_PROXY;
        reporter(true).onDetached(AT, "certificate_unknown", DetachCause.CERTIFICATE_REJECTED);
        runProbes();
        assertThat(lines).singleElement().asString().contains("A proxy is in the way at " + AT);
    }

    @Test
    void theCoordinatorsRefusalIsQuoted() {
        reporter(false).onDetached(AT, "its answers are garbled", DetachCause.REFUSED);
        runProbes();
        assertThat(lines).singleElement().asString().contains(AT, "its answers are garbled");
    }

    @Test
    void aLastingOutageIsReportedOnceAndThenRarely() {
        ConnectionReporter reporter = reporter(false);
        long end = Duration.ofMinutes(11).toMillis();
        for (now = 0; now < end; now += 4_000) {
            reporter.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
            runProbes();
        }
        assertThat(lines).hasSize(2);
        assertThat(lines.getLast()).contains("nothing listens there", "for 10 minutes");
    }

    @Test
    void aNewCauseIsReportedImmediatelyButANewMessageIsNot() {
        ConnectionReporter reporter = reporter(false);
        reporter.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        runProbes();
        reporter.onDetached(AT, "it has not answered", DetachCause.CONNECTION_LOST);
        runProbes();
        assertThat(lines).hasSize(1);
        probeResult = AddressProbe.NO_RESPONSE;
        reporter.onDetached(AT, "No route to host", DetachCause.CONNECTION_LOST);
        runProbes();
        assertThat(lines).hasSize(2);
    }

    @Test
    void aReconnectBeforeTheProbeIsNotReported() {
        ConnectionReporter reporter = reporter(false);
        reporter.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        reporter.onAttached(AT);
        runProbes();
        assertThat(lines).isEmpty();
        reporter.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        runProbes();
        assertThat(lines).as("lost again").hasSize(1);
    }
}
