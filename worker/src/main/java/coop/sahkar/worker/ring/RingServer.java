package coop.sahkar.worker.ring;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerGate;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.PeerGrpc;
import io.grpc.BindableService;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerCallExecutorSupplier;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The server on the worker's port; accepts ring links from other workers and gRPC calls. Pings run
 * on the network thread so that they measure network latency without a thread handoff. All other
 * services run on threads that may block.
 */
public final class RingServer implements AutoCloseable {
    private final Server server;
    private final ExecutorService executor;

    private RingServer(Server server, ExecutorService executor) {
        this.server = server;
        this.executor = executor;
    }

    /**
     * Starts the server.
     *
     * @param bind the listen address; port 0 picks a free port
     * @param transport determines whether connections use TLS and which peers are accepted
     * @throws IOException with a user-facing message, if the address cannot be bound
     */
    static RingServer start(
            RingOptions options,
            RingEventLoop loop,
            Supplier<SocketLink> linkFactory,
            InetSocketAddress bind,
            List<BindableService> services,
            Transport transport,
            RingCounters counters,
            Time time)
            throws IOException {
        ExecutorService executor =
                Executors.newCachedThreadPool(
                        Thread.ofPlatform().daemon().name("ring-service-", 0).factory());
        NettyServerBuilder builder =
                loop.configure(NettyServerBuilder.forAddress(bind))
                        .executor(executor)
                        .callExecutor(new DirectPingExecutor())
                        .protocolNegotiator(
                                new ProtocolSniffer(linkFactory, transport, counters, time))
                        .handshakeTimeout(
                                time.stretch(options.connectTimeoutMillis()), TimeUnit.MILLISECONDS)
                        .maxInboundMessageSize(Limits.MAX_MESSAGE_BYTES)
                        .maxInboundMetadataSize(RingOptions.MAX_METADATA_BYTES)
                        .maxConcurrentCallsPerConnection(RingOptions.MAX_CALLS_PER_CONNECTION)
                        .flowControlWindow(RingOptions.FLOW_CONTROL_WINDOW_BYTES)
                        .keepAliveTime(options.keepAliveMillis(), TimeUnit.MILLISECONDS)
                        .keepAliveTimeout(
                                time.stretch(options.keepAliveTimeoutMillis()),
                                TimeUnit.MILLISECONDS)
                        .permitKeepAliveTime(1, TimeUnit.SECONDS)
                        .permitKeepAliveWithoutCalls(true);
        transport.tls().ifPresent(tls -> builder.intercept(authInterceptor(tls, counters)));
        services.forEach(builder::addService);
        try {
            return new RingServer(builder.build().start(), executor);
        } catch (IOException e) {
            executor.shutdown();
            throw new IOException(
                    "The worker cannot listen on %s (%s); choose another address or port."
                            .formatted(bind, e.getMessage()),
                    e);
        }
    }

    private static PeerGate authInterceptor(NodeTls tls, RingCounters counters) {
        return new PeerGate(
                tls,
                call -> call.getAttributes().get(Grpc.TRANSPORT_ATTR_SSL_SESSION),
                Map.of(
                        HeadGrpc.SERVICE_NAME, PeerRule.COORDINATOR,
                        PeerGrpc.SERVICE_NAME, PeerRule.WORKER),
                Set.of(),
                PeerRule.any(Role.WORKER, Role.COORDINATOR),
                counters.refusedPeers::increment);
    }

    public int port() {
        return server.getPort();
    }

    /** Rejects new calls, gives running calls a grace period, then cancels them. */
    @Override
    public void close() {
        server.shutdown();
        try {
            if (!server.awaitTermination(RingOptions.CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)) {
                server.shutdownNow()
                        .awaitTermination(RingOptions.CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
            }
        } catch (InterruptedException e) {
            server.shutdownNow();
            Thread.currentThread().interrupt();
        } finally {
            executor.shutdown();
        }
    }

    private static final class DirectPingExecutor implements ServerCallExecutorSupplier {
        private static final String PING = PeerGrpc.getPingMethod().getFullMethodName();

        @Override
        public <Q, A> @Nullable Executor getExecutor(ServerCall<Q, A> call, Metadata headers) {
            String method = call.getMethodDescriptor().getFullMethodName();
            return method.equals(PING) ? Runnable::run : null;
        }
    }
}
