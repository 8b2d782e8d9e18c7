package coop.sahkar.deploy.cli.connect;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.ClosedPorts;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConnectionDiagnosisTest {
    private static final String SETTINGS_FRAME = "\0\0\0\4\0\0\0\0\0";

    @AutoClose private final ClosedPorts closed = new ClosedPorts();

    @ParameterizedTest
    @CsvSource({
        "UNKNOWN_HOST, false, '', unknown host",
        "CONNECTION_REFUSED, false, '', nothing listens there",
        "NO_RESPONSE, true, '', firewall",
        "OTHER_SERVICE, true, '', something else listens",
        "TLS_PROXY, true, '', terminates TLS",
        "HTTP_PROXY, false, '', own port",
        "TLS, false, '', requires TLS",
        "TLS, true, '', running but not ready",
        "TLS, true, no leader, 'is running but cannot handle this request now: no leader.'",
        "PLAINTEXT, true, '', does not use TLS",
        "PLAINTEXT, false, '', try again",
        "PLAINTEXT, false, no leader, 'is running but cannot handle this request now: no leader.'",
        "PLAINTEXT_NO_QUORUM, false, '', cannot reach a majority",
        "PLAINTEXT_NO_QUORUM, false, no majority in 8 s, no majority in 8 s"
    })
    void eachCauseIsNamed(
            AddressProbe probe, boolean encrypted, String serverMessage, String expected) {
        CoordinatorAddress at = new CoordinatorAddress("pool.example", 7311);
        assertThat(ConnectionDiagnosis.describe(at, probe, encrypted, serverMessage))
                .contains(expected, "pool.example:7311")
                .endsWith(".");
    }

    @ParameterizedTest
    @CsvSource({
        "'HTTP/1.1 200 OK\r\n', PLAINTEXT",
        "'HTTP/1.1 503 Service Unavailable\r\n', PLAINTEXT_NO_QUORUM",
        "'HTTP/1.1 301 Moved Permanently\r\n', HTTP_PROXY",
        "'HTTP/1.1 502 Bad Gateway\r\n', HTTP_PROXY",
        "'220 mail.example ready\r\n', OTHER_SERVICE",
        "'', OTHER_SERVICE"
    })
    void theListenerIsIdentifiedByItsResponse(String response, AddressProbe probe)
            throws IOException {
        try (ServerSocket listener = new ServerSocket(0, 5, InetAddress.getLoopbackAddress())) {
            Thread.ofPlatform().daemon().start(() -> respond(listener, response));
            assertThat(AddressProbe.probe(at(listener.getLocalPort()), TestDefaults.TIME))
                    .isEqualTo(probe);
        }
    }

    private static void respond(ServerSocket listener, String response) {
        while (!listener.isClosed()) {
            try (Socket caller = listener.accept()) {
                boolean http2 = caller.getInputStream().readNBytes(10)[0] == 'P';
                String reply = http2 ? SETTINGS_FRAME : response;
                caller.getOutputStream().write(reply.getBytes(StandardCharsets.US_ASCII));
                caller.shutdownOutput();
                caller.getInputStream().readAllBytes();
            } catch (IOException expected) {
                // The probe resets a connection without reading all of it, or the test has ended.
            }
        }
    }

    @Test
    void everyCommandReportsARefusedConnection() {
        int port = closed.port();
        assertThat(AddressProbe.probe(at(port))).isEqualTo(AddressProbe.CONNECTION_REFUSED);
        for (String command :
                new String[] {"status", "models", "keys", "policy", "ledger", "workers", "usage"}) {
            InProcessCli.Run run = InProcessCli.run(Map.of(), command, "-c", "127.0.0.1:" + port);
            assertThat(run.exitCode()).as(command).isEqualTo(ExitCode.UNREACHABLE);
            assertThat(run.err())
                    .as(command)
                    .contains("127.0.0.1:" + port + ": nothing listens there")
                    .hasLineCount(1);
        }
    }

    private static CoordinatorAddress at(int port) {
        return new CoordinatorAddress("127.0.0.1", port);
    }

    @Test
    void onlyAMacIsToldOfThePermissionAndOnlyForItsOwnNetwork() {
        CoordinatorAddress home = CoordinatorAddress.parse("192.168.1.10:7313");
        assertThat(ConnectionDiagnosis.localNetworkAdvice(home, "Mac OS X"))
                .contains("Local Network", "Terminal");
        assertThat(ConnectionDiagnosis.localNetworkAdvice(home, "Linux")).isEmpty();
        assertThat(
                        ConnectionDiagnosis.localNetworkAdvice(
                                CoordinatorAddress.parse("203.0.113.1:443"), "Mac OS X"))
                .isEmpty();
    }
}
