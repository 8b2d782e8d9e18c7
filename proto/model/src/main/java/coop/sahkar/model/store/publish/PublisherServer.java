package coop.sahkar.model.store.publish;

import coop.sahkar.base.relay.ReachService;
import coop.sahkar.model.store.TensorService;
import coop.sahkar.model.store.fetch.WorkerSource;
import coop.sahkar.model.store.piece.TensorCatalog;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.OfferRequest;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.SecureRandom;
import java.util.concurrent.TimeUnit;

/**
 * Serves a model's tensors to workers and coordinators, on a local port and through the
 * coordinators' relays.
 */
final class PublisherServer implements AutoCloseable {
    private static final long CLOSE_MILLIS = 2000;

    private final Server server;
    private final String endpoint;
    private final PublisherRelay relay;
    private boolean relayed;

    private PublisherServer(Server server, String id, String modelId, PublishOptions options) {
        this.server = server;
        String host = options.advertisedHost();
        this.endpoint = (host.contains(":") ? "[" + host + "]" : host) + ":" + server.getPort();
        InetAddress bound = options.bind().getAddress();
        InetAddress local = bound.isAnyLocalAddress() ? InetAddress.getLoopbackAddress() : bound;
        this.relay =
                new PublisherRelay(
                        OfferRequest.newBuilder()
                                .setPublisherId(id)
                                .setModelId(modelId)
                                .setEndpoint(endpoint)
                                .build(),
                        new InetSocketAddress(local, server.getPort()),
                        options.transport(),
                        options.time());
    }

    /** Starts listening; {@link #offer} then registers with the relays. */
    static PublisherServer start(String modelId, TensorCatalog catalog, PublishOptions options)
            throws IOException {
        String id = RelayEndpoint.publisherId(new SecureRandom().nextLong());
        try {
            NettyServerBuilder builder = NettyServerBuilder.forAddress(options.bind());
            options.transport()
                    .tls()
                    .ifPresent(tls ->
                            builder.sslContext(
                                    tls.serving(PeerRule.any(Role.WORKER, Role.COORDINATOR))));
            builder.addService(new TensorService(catalog)).addService(new ReachService(id));
            return new PublisherServer(builder.build().start(), id, modelId, options);
        } catch (IOException e) {
            throw new IOException(
                    "cannot listen on %s (%s); choose another address or port"
                            .formatted(options.bind(), e.getMessage()),
                    e);
        }
    }

    /** Registers with the coordinators' relays, and waits for their replies. */
    void offer(PublishOptions options) throws InterruptedException {
        relayed = relay.start(options.coordinators());
    }

    /** True if a coordinator has agreed to relay downloads. */
    boolean isRelayed() {
        return relayed;
    }

    /** The source URL of the local port. */
    String source() {
        return WorkerSource.SCHEME + endpoint;
    }

    @Override
    public void close() {
        relay.close();
        try {
            if (!server.shutdown().awaitTermination(CLOSE_MILLIS, TimeUnit.MILLISECONDS)) {
                server.shutdownNow();
            }
        } catch (InterruptedException e) {
            server.shutdownNow();
            Thread.currentThread().interrupt();
        }
    }
}
