package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.util.TlsEngineType;
import com.linecorp.armeria.server.ServerBuilder;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.tls.HandshakeLimiter;
import coop.sahkar.coordinator.gateway.tls.PublicCertificates;
import coop.sahkar.coordinator.identity.MembershipService;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.HalfOpen;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.DirectLinksGrpc;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LimitsGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.proto.v1.PublishersGrpc;
import coop.sahkar.proto.v1.RelayGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import coop.sahkar.proto.v1.RoutesGrpc;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import io.grpc.MethodDescriptor;
import io.netty.handler.ssl.ClientAuth;
import java.security.KeyStore;
import java.util.Map;
import java.util.Set;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.KeyManagerFactorySpi;
import javax.net.ssl.ManagerFactoryParameters;
import javax.net.ssl.SSLSession;
import org.jspecify.annotations.Nullable;

/**
 * TLS for the gateway's port. Users need no client certificate for the public services; services
 * for nodes require a certificate with the right role.
 */
final class GatewayTls {
    private static final PeerRule PUBLISHERS = PeerRule.any(Role.CLIENT, Role.COORDINATOR);

    /** The gRPC services and methods that need no certificate. */
    private static final Set<String> PUBLIC_METHODS =
            Set.of(
                    GenerationGrpc.SERVICE_NAME,
                    RestrictedGenerationGrpc.SERVICE_NAME,
                    PoolGrpc.SERVICE_NAME,
                    LedgerGrpc.SERVICE_NAME,
                    PublicRecordGrpc.SERVICE_NAME,
                    AccountsGrpc.SERVICE_NAME, // checks for an operator key itself
                    ClusterGrpc.getGroupMethod().getFullMethodName(),
                    ModelsGrpc.getListMethod().getFullMethodName(),
                    IdentityGrpc.getJoinMethod().getFullMethodName(),
                    IdentityGrpc.getRenewMethod().getFullMethodName());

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
        builder.childChannelPipelineCustomizer(pipeline -> {
            certificates.install(pipeline);
            pipeline.addLast(new HandshakeLimiter(halfOpen, onRefusal, time));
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

    /**
     * Returns the access rules per gRPC service and method. Anything not listed is for coordinators
     * only.
     */
    static PeerGate createPeerGate(NodeTls tls, Runnable onRefusal) {
        return new PeerGate(
                tls,
                _ -> session(),
                Map.ofEntries(
                        Map.entry(WorkerControlGrpc.SERVICE_NAME, PeerRule.WORKER),
                        Map.entry(RelayGrpc.SERVICE_NAME, PeerRule.WORKER),
                        Map.entry(DirectLinksGrpc.SERVICE_NAME, PeerRule.WORKER),
                        Map.entry(RelayGrpc.getCarryMethod().getFullMethodName(), PeerRule.MEMBER),
                        Map.entry(PublishersGrpc.SERVICE_NAME, PUBLISHERS),
                        Map.entry(RoutesGrpc.SERVICE_NAME, PeerRule.WORKER),
                        Map.entry(ModelsGrpc.getPublishMethod().getFullMethodName(), PUBLISHERS),
                        Map.entry(
                                ModelsGrpc.getGetManifestMethod().getFullMethodName(),
                                PeerRule.MEMBER),
                        Map.entry(LimitsGrpc.SERVICE_NAME, PeerRule.COORDINATOR),
                        Map.entry(ClusterGrpc.SERVICE_NAME, PeerRule.COORDINATOR),
                        Map.entry(IdentityGrpc.SERVICE_NAME, PeerRule.COORDINATOR)),
                PUBLIC_METHODS,
                PeerRule.COORDINATOR,
                onRefusal);
    }

    /** True if the method is for users, and not only for nodes. */
    static boolean isPublic(MethodDescriptor<?, ?> method) {
        return PUBLIC_METHODS.contains(method.getFullMethodName())
                || PUBLIC_METHODS.contains(String.valueOf(method.getServiceName()));
    }

    private static @Nullable SSLSession session() {
        ServiceRequestContext context = ServiceRequestContext.currentOrNull();
        return context == null ? null : context.sslSession();
    }

    /** Returns the maximum total request size in bytes; 0 for unlimited, as for nodes' streams. */
    static long maxRequestLength(String path) {
        return path.startsWith("/" + IdentityGrpc.SERVICE_NAME + "/")
                ? MembershipService.MAX_REQUEST_BYTES
                : 0;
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
