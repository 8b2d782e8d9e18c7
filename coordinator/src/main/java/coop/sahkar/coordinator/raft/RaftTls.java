package coop.sahkar.coordinator.raft;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLException;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.thirdparty.io.grpc.netty.GrpcSslContexts;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.ClientAuth;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContext;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslContextBuilder;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslProvider;

/** Configures mutual TLS for Raft connections, so that only the pool's coordinators can connect. */
final class RaftTls {
    private RaftTls() {}

    static Parameters parameters(Transport transport, Time time) {
        Parameters parameters = new Parameters();
        transport.tls().ifPresent(tls -> configureTls(parameters, tls, time));
        return parameters;
    }

    private static void configureTls(Parameters parameters, NodeTls tls, Time time) {
        GrpcTlsConfig config =
                new GrpcTlsConfig(tls.keyManager(), tls.trust(PeerRule.COORDINATOR), true);
        GrpcConfigKeys.TLS.setConf(parameters, config);
        GrpcConfigKeys.Server.setTlsConf(parameters, config);
        GrpcConfigKeys.Client.setTlsConf(parameters, config);
        GrpcConfigKeys.Admin.setTlsConf(parameters, config);
        SslContext serverContext = serverContext(tls);
        GrpcConfigKeys.Server.setServicesCustomizer(
                parameters,
                (builder, _) ->
                        builder.sslContext(serverContext)
                                .handshakeTimeout(
                                        time.stretch(NodeTls.HANDSHAKE_MILLIS),
                                        TimeUnit.MILLISECONDS));
    }

    /**
     * Builds a strict server context: Ratis' own accepts older protocols and waits minutes for a
     * handshake.
     */
    private static SslContext serverContext(NodeTls tls) {
        try {
            return GrpcSslContexts.configure(
                            SslContextBuilder.forServer(tls.keyManager())
                                    .trustManager(tls.trust(PeerRule.COORDINATOR))
                                    .clientAuth(ClientAuth.REQUIRE)
                                    .sessionTimeout(1)
                                    .protocols(NodeTls.PROTOCOL),
                            SslProvider.JDK)
                    .build();
        } catch (SSLException e) {
            throw new IllegalStateException("every JVM supports " + NodeTls.PROTOCOL, e);
        }
    }
}
