package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.util.TlsEngineType;
import com.linecorp.armeria.server.ServerBuilder;
import coop.sahkar.base.net.ContainerBridges;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.tls.HandshakeLimiter;
import coop.sahkar.coordinator.gateway.tls.PublicCertificates;
import coop.sahkar.coordinator.gateway.tls.TunnelHandler;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import io.netty.channel.ChannelPipeline;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.SniHandler;
import java.net.InetSocketAddress;
import java.security.KeyStore;
import java.util.function.Consumer;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.KeyManagerFactorySpi;
import javax.net.ssl.ManagerFactoryParameters;
import org.jspecify.annotations.Nullable;

/**
 * TLS for the gateway's port. Users need no client certificate for the public services; services
 * for nodes require a certificate with the right role.
 */
final class GatewayTls {
    private GatewayTls() {}

    /**
     * Configures a server to present the coordinator's certificate and to verify optional client
     * certificates, on the connections for which {@code certificates} selects nothing else.
     */
    static void configure(
            ServerBuilder builder,
            NodeTls tls,
            PublicCertificates certificates,
            GatewayOptions options,
            Runnable onRefusal,
            Time time) {
        HalfOpen halfOpen = new HalfOpen(options.trustedProxies()::contains);
        GatewayOptions.Tunnel tunnel = options.tunnel();
        Consumer<ChannelPipeline> fromTunnel =
                TunnelHandler.installer(tunnel != null && tunnel.proxyProtocol(), time);
        if (tunnel != null) {
            builder.https(tunnel.address());
        }
        if (options.localAddress() != null) {
            Gateway.listenAddresses(
                            options.localAddress().getHostString(),
                            options.localAddress().getPort())
                    .forEach(builder::http);
            if (options.home() != null) {
                int port = options.localAddress().getPort();
                ContainerBridges.addresses().stream()
                        .map(address -> new InetSocketAddress(address, port))
                        .forEach(builder::http);
            }
        }
        builder.childChannelPipelineCustomizer(pipeline -> {
            if (pipeline.get(SniHandler.class) == null) {
                pipeline.addFirst(new H2cUpgradeBlocker());
                return;
            }
            certificates.install(pipeline);
            pipeline.addLast(new HandshakeLimiter(halfOpen, onRefusal, time));
            if (tunnel != null
                    && ((InetSocketAddress) pipeline.channel().localAddress()).getPort()
                            == tunnel.address().getPort()) {
                fromTunnel.accept(pipeline);
            }
        });
        builder.tls(new FixedKeyManagerFactory(tls.keyManager()))
                .tlsEngineType(TlsEngineType.JDK)
                .tlsCustomizer(context ->
                        context.trustManager(tls.trust(PeerRule.MEMBER))
                                .clientAuth(ClientAuth.OPTIONAL)
                                .protocols(NodeTls.PROTOCOL)
                                // A resumed session would skip certificate verification.
                                .sessionTimeout(1));
    }

    /** Wraps a single key manager in the factory that the server requires. */
    private static final class FixedKeyManagerFactory extends KeyManagerFactory {
        FixedKeyManagerFactory(KeyManager manager) {
            super(new FixedKeyManagerSpi(manager), null, "one");
        }
    }

    private static final class FixedKeyManagerSpi extends KeyManagerFactorySpi {
        private final KeyManager manager;

        FixedKeyManagerSpi(KeyManager manager) {
            this.manager = manager;
        }

        @Override
        protected void engineInit(@Nullable KeyStore store, char @Nullable [] password) {}

        @Override
        protected void engineInit(@Nullable ManagerFactoryParameters parameters) {}

        @Override
        protected KeyManager[] engineGetKeyManagers() {
            return new KeyManager[] {manager};
        }
    }
}
