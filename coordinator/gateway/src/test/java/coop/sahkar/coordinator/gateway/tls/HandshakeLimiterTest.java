package coop.sahkar.coordinator.gateway.tls;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.testing.ManualTime;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The timeout of a TLS handshake. */
class HandshakeLimiterTest {
    private final ManualTime time = new ManualTime(ManualTime.START, 3);
    private final AtomicInteger refusals = new AtomicInteger();
    private final EmbeddedChannel channel =
            new EmbeddedChannel(
                    new HandshakeLimiter(new HalfOpen(), refusals::incrementAndGet, time));

    @AfterEach
    void close() {
        channel.finishAndReleaseAll();
        time.close();
    }

    @Test
    void anUnfinishedHandshakeIsClosedAtTheTimeout() {
        advance(3 * GatewayLimits.HANDSHAKE_MILLIS - 1);
        assertThat(channel.isOpen()).isTrue();
        advance(1);
        assertThat(channel.isOpen()).isFalse();
        assertThat(refusals).hasValue(1);
    }

    @Test
    void aFinishedHandshakeCancelsTheTimeout() {
        channel.pipeline().fireUserEventTriggered(SslHandshakeCompletionEvent.SUCCESS);
        advance(3 * GatewayLimits.HANDSHAKE_MILLIS);
        assertThat(channel.isOpen()).isTrue();
        assertThat(refusals).hasValue(0);
    }

    private void advance(long millis) {
        time.advance(Duration.ofMillis(millis));
        channel.runPendingTasks();
    }
}
