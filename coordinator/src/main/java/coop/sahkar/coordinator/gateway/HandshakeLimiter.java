package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.proto.tls.NodeTls;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import java.net.SocketAddress;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Hangs up on connections whose handshake takes too long, and on those for which there is no room.
 * It goes to the end of the pipeline, where it hears how the handshake went.
 */
final class HandshakeLimiter extends ChannelInboundHandlerAdapter {
    private final HalfOpen halfOpen;
    private final Runnable onRefusal;
    private final Time time;

    HandshakeLimiter(HalfOpen halfOpen, Runnable onRefusal, Time time) {
        this.halfOpen = halfOpen;
        this.onRefusal = onRefusal;
        this.time = time;
    }

    @Override
    public void channelActive(ChannelHandlerContext ctx) {
        SocketAddress from = ctx.channel().remoteAddress();
        if (!halfOpen.entered(from)) {
            onRefusal.run();
            var _ = ctx.close();
            return;
        }
        ctx.pipeline().addLast(new HandshakeMonitor(from));
        ctx.fireChannelActive();
        ctx.pipeline().remove(this);
    }

    private final class HandshakeMonitor extends ChannelInboundHandlerAdapter {
        private final SocketAddress from;
        private @Nullable Future<?> limit;
        private boolean done;

        HandshakeMonitor(SocketAddress from) {
            this.from = from;
        }

        @Override
        public void handlerAdded(ChannelHandlerContext ctx) {
            limit =
                    time.timer()
                            .schedule(
                                    () -> ctx.executor().execute(() -> timedOut(ctx)),
                                    time.stretch(NodeTls.HANDSHAKE_MILLIS),
                                    TimeUnit.MILLISECONDS);
        }

        private void timedOut(ChannelHandlerContext ctx) {
            // The handshake may have ended while this task waited for the event loop.
            if (!done) {
                refuse(ctx);
            }
        }

        private void refuse(ChannelHandlerContext ctx) {
            onRefusal.run();
            done();
            var _ = ctx.close();
        }

        private void done() {
            if (!done) {
                done = true;
                halfOpen.left(from);
                if (limit != null) {
                    limit.cancel(false);
                }
            }
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext ctx, Object event) {
            if (event instanceof SslHandshakeCompletionEvent handshake) {
                if (handshake.isSuccess()) {
                    done();
                } else {
                    refuse(ctx);
                }
            }
            ctx.fireUserEventTriggered(event);
        }

        @Override
        public void channelInactive(ChannelHandlerContext ctx) {
            done();
            ctx.fireChannelInactive();
        }
    }
}
