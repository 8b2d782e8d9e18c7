package coop.sahkar.worker.ring;

import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.proto.tls.NodeTls;
import io.grpc.Attributes;
import io.grpc.Grpc;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiationEvent;
import io.grpc.netty.shaded.io.grpc.netty.ProtocolNegotiationEvent;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandshakeCompletionEvent;
import java.net.SocketAddress;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Requires a client certificate on inbound connections before anything else is read. Pending
 * handshakes are limited in number and duration and run on separate threads, so that a flood of
 * handshakes cannot stall established links.
 */
final class TlsHandshakes {
    /** Runs handshake cryptography; idle threads exit. */
    static final ExecutorService EXECUTOR = newExecutor();

    private static final Logger log = LoggerFactory.getLogger(TlsHandshakes.class);

    private final Time time;
    private final SslContext tls;
    private final RingCounters counters;
    private final HalfOpen halfOpen = new HalfOpen();

    TlsHandshakes(SslContext tls, RingCounters counters, Time time) {
        this.time = time;
        this.tls = tls;
        this.counters = counters;
    }

    private static ExecutorService newExecutor() {
        int threadCount = Math.max(2, Runtime.getRuntime().availableProcessors() / 2);
        ThreadPoolExecutor pool =
                new ThreadPoolExecutor(
                        threadCount,
                        threadCount,
                        10,
                        TimeUnit.SECONDS,
                        new LinkedBlockingQueue<>(),
                        Thread.ofPlatform().daemon().name("tls-handshake-", 0).factory());
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    /**
     * Creates the handler that guards the pipeline until the handshake completes.
     *
     * @param nextHandler creates its replacement from gRPC's negotiation event, which carries the
     *     TLS session
     */
    ChannelHandler newHandler(Function<@Nullable Object, ChannelHandler> nextHandler) {
        return new HandshakeHandler(nextHandler);
    }

    private final class HandshakeHandler extends ChannelInboundHandlerAdapter {
        private final Function<@Nullable Object, ChannelHandler> nextHandler;
        private @Nullable ProtocolNegotiationEvent negotiationEvent;
        private @Nullable SocketAddress pendingPeer;
        private @Nullable Future<?> timeout;

        HandshakeHandler(Function<@Nullable Object, ChannelHandler> nextHandler) {
            this.nextHandler = nextHandler;
        }

        @Override
        public void handlerAdded(ChannelHandlerContext ctx) {
            SocketAddress remote = ctx.channel().remoteAddress();
            if (!halfOpen.entered(remote)) {
                counters.refusedPeers.increment();
                var _ = ctx.close();
                return;
            }
            pendingPeer = remote;
            SslHandler handler = tls.newHandler(ctx.alloc(), EXECUTOR);
            handler.setHandshakeTimeoutMillis(0); // timed below, on the injected clock
            timeout =
                    time.timer()
                            .schedule(
                                    () -> ctx.executor().execute(() -> onTimeout(ctx)),
                                    time.stretch(NodeTls.HANDSHAKE_MILLIS),
                                    TimeUnit.MILLISECONDS);
            ctx.pipeline().addBefore(ctx.name(), null, handler);
        }

        /** Closing fails the handshake, which counts the peer as refused. */
        private void onTimeout(ChannelHandlerContext ctx) {
            if (pendingPeer != null) {
                log.info("A handshake with {} timed out", pendingPeer);
                var _ = ctx.close();
            }
        }

        @Override
        public void handlerRemoved(ChannelHandlerContext ctx) {
            release();
        }

        @Override
        public void channelInactive(ChannelHandlerContext ctx) {
            release();
            ctx.fireChannelInactive();
        }

        private void release() {
            if (timeout != null) {
                timeout.cancel(false);
            }
            SocketAddress remote = pendingPeer;
            if (remote != null) {
                pendingPeer = null;
                halfOpen.left(remote);
            }
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext ctx, Object event) {
            if (event instanceof ProtocolNegotiationEvent negotiation) {
                negotiationEvent = negotiation;
            } else if (event instanceof SslHandshakeCompletionEvent handshake) {
                if (handshake.isSuccess()) {
                    onSuccess(ctx);
                } else {
                    counters.refusedPeers.increment();
                    log.info("A handshake failed: {}", NetworkErrors.describe(handshake.cause()));
                    var _ = ctx.close();
                }
            } else {
                ctx.fireUserEventTriggered(event);
            }
        }

        private void onSuccess(ChannelHandlerContext ctx) {
            ProtocolNegotiationEvent negotiation = negotiationEvent;
            SslHandler handler = ctx.pipeline().get(SslHandler.class);
            if (negotiation != null && handler != null) {
                Attributes attributes =
                        InternalProtocolNegotiationEvent.getAttributes(negotiation).toBuilder()
                                .set(Grpc.TRANSPORT_ATTR_SSL_SESSION, handler.engine().getSession())
                                .build();
                negotiation =
                        InternalProtocolNegotiationEvent.withAttributes(negotiation, attributes);
            }
            ctx.pipeline().replace(this, null, nextHandler.apply(negotiation));
        }

        @Override
        public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
            log.debug("A handshake ended with an exception", cause);
            var _ = ctx.close();
        }
    }
}
