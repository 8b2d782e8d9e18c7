package coop.sahkar.deploy.lab.crowd;

import coop.sahkar.base.relay.RelayedSockets;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import io.grpc.Attributes;
import io.grpc.BindableService;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioServerSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.handler.ssl.OpenSslSessionContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.concurrent.TimeUnit;

/**
 * A donor's certificate, address and connections. Its TLS is native, which costs a fraction of the
 * JDK's.
 */
final class DonorNetwork {
    private static final boolean HAS_LOOPBACK_NETWORK =
            "Linux".equals(System.getProperty("os.name"));
    private static final int ADDRESSES_PER_BLOCK = 250;
    private static final int KEEP_ALIVE_SECONDS = 10;
    private static final int KEEP_ALIVE_TIMEOUT_SECONDS = 5;

    private final EventLoop loop;
    private final NodeTls tls;
    private final SslContext clientContext;
    private final InetAddress address;

    DonorNetwork(Crowd crowd, Credentials credentials, int number) throws IOException {
        loop = crowd.loop;
        tls = new NodeTls(credentials, Time.system()::unixMillis);
        clientContext =
                build(
                        SslContextBuilder.forClient()
                                .keyManager(tls.keyManager())
                                .trustManager(tls.trust(PeerRule.COORDINATOR)));
        // A real worker resumes no sessions.
        ((OpenSslSessionContext) clientContext.sessionContext()).setSessionCacheEnabled(false);
        // A coordinator takes a loopback address other than 127.0.0.1 for one on the internet.
        address =
                !HAS_LOOPBACK_NETWORK
                        ? InetAddress.getLoopbackAddress()
                        : InetAddress.ofLiteral(
                                "127.1."
                                        + number / ADDRESSES_PER_BLOCK
                                        + "."
                                        + (1 + number % ADDRESSES_PER_BLOCK));
    }

    private static SslContext build(SslContextBuilder builder) throws IOException {
        return GrpcSslContexts.configure(builder, SslProvider.OPENSSL).build();
    }

    ManagedChannel connect(String coordinator) {
        return NettyChannelBuilder.forAddress(
                        new InetSocketAddress(
                                InetAddress.getLoopbackAddress(),
                                Endpoint.parse(coordinator).port()))
                .sslContext(clientContext)
                .disableRetry()
                .eventLoopGroup(loop)
                .channelType(NioSocketChannel.class, InetSocketAddress.class)
                .executor(loop)
                .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(KEEP_ALIVE_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                .localSocketPicker(
                        new NettyChannelBuilder.LocalSocketPicker() {
                            @Override
                            public SocketAddress createSocketAddress(
                                    SocketAddress remote, Attributes attributes) {
                                return new InetSocketAddress(address, 0);
                            }
                        })
                .build();
    }

    RelayedSockets newTunnels() {
        return new RelayedSockets(Transport.of(tls), Time.system());
    }

    /** Starts a server on loopback. Blocks, so not for the event loop. */
    Server serve(BindableService service) throws IOException {
        return NettyServerBuilder.forAddress(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                .addService(service)
                .executor(loop)
                .sslContext(build(SslContextBuilder.forServer(tls.keyManager())))
                .permitKeepAliveTime(1, TimeUnit.SECONDS)
                .bossEventLoopGroup(loop)
                .workerEventLoopGroup(loop)
                .channelType(NioServerSocketChannel.class)
                .build()
                .start();
    }
}
