package coop.sahkar.coordinator.gateway.tls;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.testing.TestDefaults;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.embedded.EmbeddedChannel;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TunnelHandlerTest {
    private static EmbeddedChannel receive(boolean proxyProtocol, String bytes) {
        EmbeddedChannel channel = new EmbeddedChannel();
        TunnelHandler.installer(proxyProtocol, TestDefaults.TIME).accept(channel.pipeline());
        channel.writeInbound(Unpooled.copiedBuffer(bytes, StandardCharsets.US_ASCII));
        return channel;
    }

    @ParameterizedTest
    @CsvSource({
        "true, TCP4 203.0.113.7 10.0.0.1 5 6, 203.0.113.7",
        "true, TCP4 127.0.0.1 10.0.0.1 5 6, 0.0.0.0",
        "true, TCP6 ::1 ::2 5 6, 0.0.0.0",
        "true, UNKNOWN, 0.0.0.0",
        "false, TCP4 203.0.113.7 10.0.0.1 5 6, 0.0.0.0"
    })
    void aCallerIsNeverLoopbackAndAPlainTunnelReadsNoHeader(
            boolean proxyProtocol, String header, String caller) {
        String sent = "PROXY " + header + "\r\nhello";
        EmbeddedChannel channel = receive(proxyProtocol, sent);

        assertThat(channel.attr(ClientAddresses.TUNNEL_SOURCE).get().getHostString())
                .isEqualTo(caller);
        assertThat(channel.<ByteBuf>readInbound().toString(StandardCharsets.US_ASCII))
                .isEqualTo(proxyProtocol ? "hello" : sent);
    }

    @Test
    void aConnectionWithoutTheHeaderIsClosed() {
        EmbeddedChannel channel = receive(true, "GET /health HTTP/1.1\r\n\r\n");

        assertThat(channel.isOpen()).isFalse();
        assertThat(channel.inboundMessages()).isEmpty();
    }
}
