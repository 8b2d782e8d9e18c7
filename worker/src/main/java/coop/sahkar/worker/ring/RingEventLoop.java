package coop.sahkar.worker.ring;

import coop.sahkar.base.net.Traffic;
import io.grpc.Attributes;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.bootstrap.Bootstrap;
import io.grpc.netty.shaded.io.netty.bootstrap.ServerBootstrap;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelFuture;
import io.grpc.netty.shaded.io.netty.channel.ChannelInitializer;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioChannelOption;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioServerSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketOption;
import java.net.StandardSocketOptions;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The network threads of a worker: one accepts connections, one serves all links. */
final class RingEventLoop implements AutoCloseable {
    private final EventLoopGroup group = singleThread("ring-network");

    /** Holds only the listening socket, so it can stop at once while the links wind down. */
    private final EventLoopGroup acceptor = singleThread("ring-acceptor");

    private final Traffic traffic;

    /** Let several connections start at one local port. Windows has only the first. */
    private static final List<SocketOption<Boolean>> REUSE_OPTIONS = reuseOptions();

    private static List<SocketOption<Boolean>> reuseOptions() {
        try (Socket socket = new Socket()) {
            return Stream.of(StandardSocketOptions.SO_REUSEADDR, StandardSocketOptions.SO_REUSEPORT)
                    .filter(socket.supportedOptions()::contains)
                    .toList();
        } catch (IOException e) {
            return List.of();
        }
    }

    /** Binds a socket to a free port, from which connections can start while it is open. */
    static Socket reservePort() throws IOException {
        Socket socket = new Socket();
        try {
            for (SocketOption<Boolean> option : REUSE_OPTIONS) {
                socket.setOption(option, true);
            }
            socket.bind(null);
            return socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    /** Makes a channel connect from a port of {@link #reservePort}. */
    NettyChannelBuilder configure(NettyChannelBuilder builder, int localPort) {
        REUSE_OPTIONS.forEach(option -> builder.withOption(NioChannelOption.of(option), true));
        return builder.eventLoopGroup(group)
                .channelType(NioSocketChannel.class, InetSocketAddress.class)
                .localSocketPicker(
                        new NettyChannelBuilder.LocalSocketPicker() {
                            @Override
                            public SocketAddress createSocketAddress(
                                    SocketAddress remote, Attributes attributes) {
                                return new InetSocketAddress(localPort);
                            }
                        });
    }

    /**
     * Accepts links from the given hosts, at a port of {@link #reservePort}, until it is closed.
     */
    ChannelFuture listen(
            InetSocketAddress address,
            List<InetAddress> allowed,
            long handshakeMillis,
            @Nullable SslContext tls,
            Supplier<SocketLink> links) {
        ServerBootstrap bootstrap = new ServerBootstrap();
        REUSE_OPTIONS.forEach(option -> bootstrap.option(NioChannelOption.of(option), true));
        return bootstrap
                .group(group)
                .channel(NioServerSocketChannel.class)
                .childHandler(
                        new ChannelInitializer<NioSocketChannel>() {
                            @Override
                            protected void initChannel(NioSocketChannel channel) {
                                if (allowed.contains(channel.remoteAddress().getAddress())) {
                                    SocketLink link = links.get();
                                    link.skipPreface();
                                    channel.pipeline()
                                            .addLast(
                                                    new LinkInitializer(
                                                            tls, handshakeMillis, link, false));
                                    link.request();
                                } else {
                                    var _ = channel.close();
                                }
                            }
                        })
                .bind(address);
    }

    /** Applies the upload limit to an accepted connection on which this worker sends. */
    void limitUpload(SocketLink socket) {
        traffic.limitUpload(socket.pipeline());
    }

    RingEventLoop(Traffic traffic) {
        this.traffic = traffic;
    }

    private static EventLoopGroup singleThread(String name) {
        return new MultiThreadIoEventLoopGroup(
                1, new DefaultThreadFactory(name, true), NioIoHandler.newFactory());
    }

    NettyServerBuilder configure(NettyServerBuilder builder) {
        return builder.bossEventLoopGroup(acceptor)
                .workerEventLoopGroup(group)
                .channelFactory(() ->
                        new NioServerSocketChannel() {
                            @Override
                            protected int doReadMessages(List<Object> accepted) throws Exception {
                                int count = super.doReadMessages(accepted);
                                if (count > 0) {
                                    traffic.onInbound(((Channel) accepted.getLast()).pipeline());
                                }
                                return count;
                            }
                        });
    }

    /**
     * Connects to a peer. Later events on the connection go to the link's owner.
     *
     * @param localPort a port from {@link #reservePort}; 0 for any
     * @param tls the TLS context; null for plaintext
     * @param toSelf whether the peer is this worker
     */
    void connect(
            InetSocketAddress address,
            int localPort,
            long timeoutMillis,
            long handshakeMillis,
            @Nullable SslContext tls,
            SocketLink link,
            boolean toSelf,
            ConnectListener listener) {
        Bootstrap bootstrap = new Bootstrap();
        if (localPort != 0) {
            REUSE_OPTIONS.forEach(option -> bootstrap.option(NioChannelOption.of(option), true));
            bootstrap.localAddress(localPort);
        }
        var _ =
                bootstrap
                        .group(group)
                        .channelFactory(NioSocketChannel::new)
                        .option(
                                ChannelOption.CONNECT_TIMEOUT_MILLIS,
                                Math.clamp(timeoutMillis, 1, Integer.MAX_VALUE))
                        .option(ChannelOption.AUTO_READ, false)
                        .handler(new LinkInitializer(tls, handshakeMillis, link, toSelf))
                        .connect(address)
                        .addListener(future -> listener.onComplete(future.cause()));
    }

    /** Sets up an outbound link. With TLS, writes are queued until the handshake completes. */
    private final class LinkInitializer extends ChannelInitializer<Channel> {
        private final @Nullable SslContext tls;
        private final long handshakeMillis;
        private final SocketLink link;
        private final boolean toSelf;

        LinkInitializer(
                @Nullable SslContext tls, long handshakeMillis, SocketLink link, boolean toSelf) {
            this.toSelf = toSelf;
            this.tls = tls;
            this.handshakeMillis = handshakeMillis;
            this.link = link;
        }

        @Override
        protected void initChannel(Channel channel) {
            if (toSelf) {
                traffic.onLinkToSelf(channel.pipeline());
            } else {
                traffic.onOutbound(channel.pipeline());
            }
            if (tls != null) {
                SslHandler handler = tls.newHandler(channel.alloc(), TlsHandshakes.EXECUTOR);
                handler.setHandshakeTimeoutMillis(handshakeMillis);
                channel.pipeline().addLast(handler);
            }
            channel.pipeline().addLast(link);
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
