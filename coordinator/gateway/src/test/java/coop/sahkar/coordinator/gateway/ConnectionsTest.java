package coop.sahkar.coordinator.gateway;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.proto.time.Time;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;

/** Socket options, and clients that use HTTP/1.0 or resolve localhost to IPv6 first. */
class ConnectionsTest {
    /** Netty only logs an option that the kernel rejects, for accepted and outgoing sockets. */
    @ParameterizedTest
    @ValueSource(ints = {1, 5, Time.MAX_TIMEOUT_FACTOR})
    void theKernelAcceptsAllSocketOptionsAtAnyTimeoutFactor(int factor) throws IOException {
        Logger netty = (Logger) LoggerFactory.getLogger("io.netty.bootstrap");
        ListAppender<ILoggingEvent> log = new ListAppender<>();
        log.list = new CopyOnWriteArrayList<>();
        log.start();
        Level before = netty.getLevel();
        netty.setLevel(Level.WARN);
        netty.addAppender(log);
        try (GatewayFixture fixture = new GatewayFixture(GatewayFixture.OPTIONS, factor)) {
            fixture.head("a", ScriptedHead.replying("A ", "worker"));
            assertThat(http10(fixture, GatewayFixture.chat(""))).contains(" 200 ");
        } finally {
            netty.detachAppender(log);
            netty.setLevel(before);
        }
        assertThat(log.list)
                .extracting(ILoggingEvent::getFormattedMessage)
                .noneMatch(message -> message.contains("channel option"));
    }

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
