package coop.sahkar.coordinator.gateway;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import org.junit.jupiter.api.Test;

/** Clients that use HTTP/1.0, or resolve localhost to IPv6 first. */
class ConnectionsTest {
    @Test
    void http10ResponseIsNotChunkedAndClosesTheConnection() throws IOException {
        try (GatewayFixture fixture = new GatewayFixture()) {
            fixture.head("a", ScriptedHead.replying("A ", "worker"));
            String streamed = http10(fixture, GatewayFixture.chat(",\"stream\":true"));
            assertThat(streamed).contains(" 200 ").doesNotContainIgnoringCase("chunked");
            String body = streamed.substring(streamed.indexOf("\r\n\r\n") + 4);
            assertThat(body).startsWith("data: {").endsWith("data: [DONE]\n\n");
            assertThat(http10(fixture, GatewayFixture.chat(""))).endsWith("}");
        }
    }

    private static String http10(GatewayFixture fixture, String body) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), fixture.gateway.port())) {
            socket.setSoTimeout(Math.toIntExact(TestDefaults.HANG.toMillis()));
            socket.getOutputStream()
                    .write(
                            """
                            POST /v1/chat/completions HTTP/1.0\r
                            host: pool\r
                            content-type: application/json\r
                            content-length: %d\r
                            \r
                            %s\
                            """
                                    .formatted(body.length(), body)
                                    .getBytes(UTF_8));
            return new String(socket.getInputStream().readAllBytes(), UTF_8);
        }
    }

    @Test
    @SystemStage // needs ::1
    void loopbackGatewayAlsoListensOnIpv6() throws IOException {
        int port = FreePort.pick();
        GatewayOptions options = GatewayFixture.OPTIONS.withAddress("127.0.0.1", port);
        try (GatewayFixture fixture = new GatewayFixture(options);
                Caller caller = new Caller("http://[::1]:" + port)) {
            assertThat(caller.get("/v1/models").status()).isEqualTo(200);
            assertThat(fixture.gateway.port()).isEqualTo(port);
            assertThat(fixture.caller.get("/v1/models").status()).isEqualTo(200);
        }
    }
}
