package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPipeline;
import io.netty.handler.codec.haproxy.HAProxyMessage;
import io.netty.handler.codec.haproxy.HAProxyMessageDecoder;
import io.netty.util.NetUtil;
import io.netty.util.ReferenceCountUtil;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Marks a connection from a TCP tunnel with its caller. The rest of the pipeline learns of the
 * connection only after the PROXY header, so that its limits apply to that caller. A header is
 * never optional: a caller could otherwise send one through a tunnel that sends none.
 */
public final class TunnelHandler extends ChannelInboundHandlerAdapter {
    private static final Logger LOG = LoggerFactory.getLogger(TunnelHandler.class);
    private static final InetSocketAddress UNKNOWN =
            new InetSocketAddress(InetAddress.ofLiteral("0.0.0.0"), 0);
    private static final int MAX_EXTENSION_BYTES = 4096;

    private final Time time;
    private final AtomicBoolean warned;
    private @Nullable Future<?> timeout;

    private TunnelHandler(Time time, AtomicBoolean warned) {
        this.time = time;
        this.warned = warned;
    }

    /** Returns what prepares the pipeline of each new connection from the tunnel. */
    public static Consumer<ChannelPipeline> installer(boolean proxyProtocol, Time time) {
        AtomicBoolean warned = new AtomicBoolean();
        return pipeline -> {
            pipeline.channel().attr(ClientAddresses.TUNNEL_SOURCE).set(UNKNOWN);
            if (proxyProtocol) {
                pipeline.addFirst(
                        new HAProxyMessageDecoder(MAX_EXTENSION_BYTES),
                        new TunnelHandler(time, warned));
            }
        };
    }

    @Override
    public void channelActive(ChannelHandlerContext ctx) {
        Runnable close =
                () -> {
                    var _ = ctx.close();
                };
        timeout =
                time.timer()
                        .schedule(
                                close,
                                time.stretch(NodeTls.HANDSHAKE_MILLIS),
                                TimeUnit.MILLISECONDS);
        ctx.read();
    }

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        try {
            if (message instanceof HAProxyMessage header) {
                ctx.channel().attr(ClientAddresses.TUNNEL_SOURCE).set(source(header));
                ctx.fireChannelActive();
                ctx.pipeline().remove(this);
            }
        } finally {
            ReferenceCountUtil.release(message);
        }
    }

    private static InetSocketAddress source(HAProxyMessage header) {
        InetAddress address =
                header.sourceAddress() == null
                        ? null
                        : NetUtil.createInetAddressFromIpAddressString(header.sourceAddress());
        return address == null || AddressScope.of(address) == AddressScope.MACHINE
                ? UNKNOWN
                : new InetSocketAddress(address, header.sourcePort());
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext ctx) {
        if (timeout != null) {
            timeout.cancel(false);
        }
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
        if (!(cause instanceof IOException) && warned.compareAndSet(false, true)) {
            LOG.warn(
                    "a connection from the tunnel had no PROXY header, and was closed; turn the PROXY protocol on in the tunnel, or restart with --tunnel plain");
        }
        var _ = ctx.close();
    }
}
