package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.concurrent.TimeUnit;

/** A port, usually 80, that only redirects to HTTPS. */
public final class RedirectServer implements AutoCloseable {
    private final EventLoopGroup loop;
    private final Channel listener;

    private RedirectServer(EventLoopGroup loop, Channel listener) {
        this.loop = loop;
        this.listener = listener;
    }

    /**
     * Starts the server.
     *
     * @param baseUrl the target, without a trailing slash
     * @throws IOException if the address cannot be bound
     */
    public static RedirectServer start(InetSocketAddress address, String baseUrl, Time time)
            throws IOException {
        EventLoopGroup loop =
                new MultiThreadIoEventLoopGroup(
                        1,
                        new DefaultThreadFactory("http-redirect", true),
                        NioIoHandler.newFactory());
        HalfOpen connections = new HalfOpen();
        ChannelFuture bound =
                new ServerBootstrap()
                        .group(loop)
                        .channel(NioServerSocketChannel.class)
                        .childHandler(
                                new ChannelInitializer<>() {
                                    @Override
                                    protected void initChannel(Channel channel) {
                                        // No handshake ever completes, so its limits always apply.
                                        channel.pipeline()
                                                .addLast(
                                                        new HandshakeLimiter(
                                                                connections, () -> {}, time));
                                        HttpRedirect.install(channel.pipeline(), () -> baseUrl);
                                    }
                                })
                        .bind(address)
                        .awaitUninterruptibly();
        RedirectServer server = new RedirectServer(loop, bound.channel());
        if (!bound.isSuccess()) {
            server.close();
            throw new IOException(bound.cause().getMessage(), bound.cause());
        }
        return server;
    }

    /** The port that it listens on. */
    public int port() {
        return ((InetSocketAddress) listener.localAddress()).getPort();
    }

    @Override
    public void close() {
        var _ = loop.shutdownGracefully(0, 0, TimeUnit.SECONDS).awaitUninterruptibly();
    }
}
