package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.web.EnvProxySelector;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolConfig;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslProvider;
import javax.net.ssl.SSLException;
import javax.net.ssl.X509TrustManager;

/**
 * Configures a gRPC channel for a {@link Transport}. The client's jar has a relocated copy of this
 * class and of gRPC, but not of {@code Transport}, so only JDK types pass between the two classes.
 */
@Internal
public final class ChannelSecurity {
    private static final EnvProxySelector PROXIES = EnvProxySelector.forPools(System.getenv());

    private ChannelSecurity() {}

    /** Selects plaintext or TLS. TLS to a coordinator honours {@code https_proxy}. */
    public static NettyChannelBuilder apply(
            NettyChannelBuilder builder, Transport transport, PeerRule expected) {
        X509TrustManager trust = transport.trustManager(expected).orElse(null);
        if (trust == null) {
            return builder.usePlaintext();
        }
        if (expected.equals(PeerRule.COORDINATOR) && PROXIES.isConfigured()) {
            builder.proxyDetector(PROXIES::tunnelTo);
        }
        SslContextBuilder context = SslContextBuilder.forClient().trustManager(trust);
        transport.keyManager().ifPresent(context::keyManager);
        return builder.useTransportSecurity()
                .sslContext(
                        transport.isPubliclyTrusted()
                                ? publicClient(context)
                                : nodeClient(context));
    }

    /** Builds the context of a client that expects a certificate from the co-operative's CA. */
    static SslContext nodeClient(SslContextBuilder builder) {
        return build(
                GrpcSslContexts.configure(builder.protocols(NodeTls.PROTOCOL), SslProvider.JDK)
                        .applicationProtocolConfig(
                                new ApplicationProtocolConfig(
                                        ApplicationProtocolConfig.Protocol.ALPN,
                                        ApplicationProtocolConfig.SelectorFailureBehavior
                                                .NO_ADVERTISE,
                                        ApplicationProtocolConfig.SelectedListenerFailureBehavior
                                                .ACCEPT,
                                        "h2",
                                        NodeTls.ALPN_PROTOCOL)));
    }

    private static SslContext publicClient(SslContextBuilder builder) {
        // With only TLS 1.3, the ClientHello would look like that of an older node.
        return build(
                GrpcSslContexts.configure(
                        builder.protocols(NodeTls.PROTOCOL, "TLSv1.2"), SslProvider.JDK));
    }

    private static SslContext build(SslContextBuilder builder) {
        try {
            return builder.build();
        } catch (SSLException e) {
            throw new IllegalStateException("this JVM does not support " + NodeTls.PROTOCOL, e);
        }
    }
}
