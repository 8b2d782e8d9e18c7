package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import java.net.SocketAddress;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Closes connections whose TLS handshake times out, or that exceed the limit on pending handshakes.
 * It must be last in the pipeline, where it receives the handshake's completion event.
 */
public final class HandshakeLimiter extends ChannelInboundHandlerAdapter {
    private final HalfOpen pendingHandshakes;
    private final Runnable onRefusal;
    private final Time time;

    public HandshakeLimiter(HalfOpen pendingHandshakes, Runnable onRefusal, Time time) {
        this.pendingHandshakes = pendingHandshakes;
        this.onRefusal = onRefusal;
        this.time = time;
    }

    @Override
    public void channelActive(ChannelHandlerContext ctx) {
        SocketAddress remote =
                Objects.requireNonNullElse(
                        ctx.channel().attr(ClientAddresses.TUNNEL_SOURCE).get(),
                        ctx.channel().remoteAddress());
        if (!pendingHandshakes.entered(remote)) {
            onRefusal.run();
            var _ = ctx.close();
            return;
        }
        ctx.pipeline().addLast(new HandshakeMonitor(remote));
        ctx.fireChannelActive();
        ctx.pipeline().remove(this);
    }

    private final class HandshakeMonitor extends ChannelInboundHandlerAdapter {
        private final SocketAddress remote;
        private @Nullable Future<?> timeout;
        private boolean done;

        HandshakeMonitor(SocketAddress remote) {
            this.remote = remote;
        }

        @Override
        public void handlerAdded(ChannelHandlerContext ctx) {
            timeout =
                    time.timer()
                            .schedule(
                                    () -> ctx.executor().execute(() -> onTimeout(ctx)),
                                    time.stretch(GatewayLimits.HANDSHAKE_MILLIS),
                                    TimeUnit.MILLISECONDS);
        }

        private void onTimeout(ChannelHandlerContext ctx) {
            // The handshake may have ended while this task waited for the event loop.
            if (!done) {
                refuse(ctx);
            }
        }

        private void refuse(ChannelHandlerContext ctx) {
            onRefusal.run();
            finish();
            var _ = ctx.close();
        }

        private void finish() {
            if (!done) {
                done = true;
                pendingHandshakes.left(remote);
                if (timeout != null) {
                    timeout.cancel(false);
                }
            }
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext ctx, Object event) {
            if (event instanceof SslHandshakeCompletionEvent handshake) {
                if (handshake.isSuccess()) {
                    finish();
                } else {
                    refuse(ctx);
                }
            }
            ctx.fireUserEventTriggered(event);
        }

        @Override
        public void channelInactive(ChannelHandlerContext ctx) {
            finish();
            ctx.fireChannelInactive();
        }
    }
}
