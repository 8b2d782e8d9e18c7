package coop.sahkar.worker.ring;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import io.grpc.netty.shaded.io.grpc.netty.GrpcHttp2ConnectionHandler;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiator;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiators;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.channel.ChannelPipeline;
import io.grpc.netty.shaded.io.netty.util.AsciiString;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Distinguishes ring links from gRPC connections by their first bytes, so that both share one port.
 * It acts as gRPC's protocol negotiator; TLS ({@link TlsHandshakes}) comes before it.
 */
final class ProtocolSniffer implements InternalProtocolNegotiator.ProtocolNegotiator {
    private final InternalProtocolNegotiator.ProtocolNegotiator grpc =
            InternalProtocolNegotiators.serverPlaintext();
    private final Supplier<SocketLink> linkFactory;
    private final @Nullable TlsHandshakes handshakes;

    /**
     * Creates the negotiator.
     *
     * @param linkFactory creates the handler for an inbound ring link
     * @param transport determines whether TLS is used
     */
    ProtocolSniffer(
            Supplier<SocketLink> linkFactory,
            Transport transport,
            RingCounters counters,
            Time time) {
        this.linkFactory = linkFactory;
        this.handshakes =
                transport
                        .tls()
                        .map(tls ->
                                new TlsHandshakes(
                                        tls.serving(PeerRule.any(Role.WORKER, Role.COORDINATOR)),
                                        counters,
                                        time))
                        .orElse(null);
    }

    @Override
    public AsciiString scheme() {
        return grpc.scheme();
    }

    @Override
    public ChannelHandler newHandler(GrpcHttp2ConnectionHandler handler) {
        return handshakes == null
                ? new PrefaceReader(handler, null)
                : handshakes.newHandler(event -> new PrefaceReader(handler, event));
    }

    @Override
    public void close() {
        grpc.close();
    }

    private final class PrefaceReader extends ChannelInboundHandlerAdapter {
        private final GrpcHttp2ConnectionHandler handler;
        private ByteBuf buffered = Unpooled.EMPTY_BUFFER;
        private @Nullable Object event;

        /**
         * Creates the handler.
         *
         * @param event gRPC's negotiation event, if it has already fired
         */
        PrefaceReader(GrpcHttp2ConnectionHandler handler, @Nullable Object event) {
            this.handler = handler;
            this.event = event;
        }

        /**
         * Holds back gRPC's negotiation event, the only one fired here, until the protocol is
         * known.
         */
        @Override
        public void userEventTriggered(ChannelHandlerContext ctx, Object negotiationEvent) {
            event = negotiationEvent;
        }

        @Override
        public void channelRead(ChannelHandlerContext ctx, Object message) {
            buffered = Unpooled.wrappedBuffer(buffered, (ByteBuf) message);
            int compared = Math.min(buffered.readableBytes(), SocketLink.PREFACE.length);
            for (int i = 0; i < compared; i++) {
                if (buffered.getByte(buffered.readerIndex() + i) != SocketLink.PREFACE[i]) {
                    switchTo(ctx, grpc.newHandler(handler));
                    return;
                }
            }
            if (compared == SocketLink.PREFACE.length) {
                buffered.skipBytes(compared);
                ChannelPipeline pipeline = ctx.pipeline();
                while (pipeline.last() != this) {
                    pipeline.removeLast();
                }
                switchTo(ctx, linkFactory.get());
            }
        }

        private void switchTo(ChannelHandlerContext ctx, ChannelHandler next) {
            ByteBuf pending = buffered;
            buffered = Unpooled.EMPTY_BUFFER;
            ChannelPipeline pipeline = ctx.pipeline();
            pipeline.addAfter(ctx.name(), null, next);
            if (event != null) {
                ctx.fireUserEventTriggered(event);
            }
            ctx.fireChannelRead(pending);
            ctx.fireChannelReadComplete();
            pipeline.remove(this);
        }

        @Override
        public void channelInactive(ChannelHandlerContext ctx) throws Exception {
            buffered.release();
            buffered = Unpooled.EMPTY_BUFFER;
            super.channelInactive(ctx);
        }
    }
}
