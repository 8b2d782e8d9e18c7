package coop.sahkar.worker.ring;

import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.bootstrap.Bootstrap;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelInitializer;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioServerSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.net.InetSocketAddress;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** The network threads of a worker: one accepts connections, one serves all links. */
final class RingEventLoop implements AutoCloseable {
    private final EventLoopGroup group = singleThread("ring-network");

    /** Holds only the listening socket, so it can stop at once while the links wind down. */
    private final EventLoopGroup acceptor = singleThread("ring-acceptor");

    private static EventLoopGroup singleThread(String name) {
        return new MultiThreadIoEventLoopGroup(
                1, new DefaultThreadFactory(name, true), NioIoHandler.newFactory());
    }

    NettyServerBuilder configure(NettyServerBuilder builder) {
        return builder.bossEventLoopGroup(acceptor)
                .workerEventLoopGroup(group)
                .channelFactory(NioServerSocketChannel::new);
    }

    /**
     * Connects to a peer. Later events on the connection go to the link's owner.
     *
     * @param tls the TLS context; null for plaintext
     */
    void connect(
            InetSocketAddress address,
            long timeoutMillis,
            long handshakeMillis,
            @Nullable SslContext tls,
            SocketLink link,
            ConnectListener listener) {
        var _ =
                new Bootstrap()
                        .group(group)
                        .channelFactory(NioSocketChannel::new)
                        .option(
                                ChannelOption.CONNECT_TIMEOUT_MILLIS,
                                Math.clamp(timeoutMillis, 1, Integer.MAX_VALUE))
                        .option(ChannelOption.AUTO_READ, false)
                        .handler(
                                tls == null ? link : new TlsInitializer(tls, handshakeMillis, link))
                        .connect(address)
                        .addListener(future -> listener.onComplete(future.cause()));
    }

    /**
     * Installs a TLS handler in front of a link. Writes are queued until the handshake completes.
     */
    private static final class TlsInitializer extends ChannelInitializer<Channel> {
        private final SslContext tls;
        private final long handshakeMillis;
        private final SocketLink link;

        TlsInitializer(SslContext tls, long handshakeMillis, SocketLink link) {
            this.tls = tls;
            this.handshakeMillis = handshakeMillis;
            this.link = link;
        }

        @Override
        protected void initChannel(Channel channel) {
            SslHandler handler = tls.newHandler(channel.alloc(), TlsHandshakes.EXECUTOR);
            handler.setHandshakeTimeoutMillis(handshakeMillis);
            channel.pipeline().addLast(handler, link);
        }
    }

    /** Receives the result of a connection attempt. */
    @FunctionalInterface
    interface ConnectListener {
        /**
         * Called when the attempt has succeeded or failed.
         *
         * @param failure the cause; null on success
         */
        void onComplete(@Nullable Throwable failure);
    }

    /**
     * Returns when the port is free. NIO releases a closed socket only when its selector next runs
     * or is closed, which may be after the gRPC server has terminated.
     */
    @Override
    public void close() {
        var _ =
                acceptor.shutdownGracefully(0, 0, TimeUnit.SECONDS)
                        .awaitUninterruptibly(RingOptions.CLOSE_TIMEOUT_MILLIS);
        var _ = group.shutdownGracefully();
    }
}
