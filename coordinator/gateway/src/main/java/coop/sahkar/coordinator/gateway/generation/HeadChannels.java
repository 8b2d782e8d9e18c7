package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * An LRU cache of connections to heads, one per worker and endpoint. An evicted connection lets its
 * running calls finish. Thread-safe.
 */
final class HeadChannels implements AutoCloseable {
    private final LinkedHashMap<Peer, HeadConnection> byPeer = new LinkedHashMap<>(16, 0.75f, true);
    private final HeadEventLoops loops = new HeadEventLoops();
    private final Transport transport;
    private final Time time;
    private boolean closed;

    private record Peer(String workerId, String endpoint) {}

    HeadChannels(Transport transport, Time time) {
        this.transport = transport;
        this.time = time;
    }

    /**
     * Returns the connection to a head without blocking.
     *
     * @param workerId the worker expected at the endpoint
     * @param endpoint {@code host:port}
     * @throws IllegalArgumentException if the endpoint is malformed
     */
    synchronized HeadConnection get(String workerId, String endpoint) {
        if (closed) {
            throw new IllegalStateException("the gateway is closed");
        }
        Peer peer = new Peer(workerId, endpoint);
        HeadConnection cached = byPeer.get(peer);
        if (cached != null) {
            return cached;
        }
        HeadConnection created = new HeadConnection(connect(peer), loops);
        byPeer.put(peer, created);
        if (byPeer.size() > GatewayLimits.MAX_HEAD_CHANNELS) {
            byPeer.pollFirstEntry().getValue().retire();
        }
        return created;
    }

    /**
     * Evicts the connection of a failed call, so that the next call does not wait for its backoff.
     * A newer connection to that head stays.
     */
    synchronized void evict(HeadCall failed) {
        HeadConnection connection = failed.connection();
        if (connection != null
                && byPeer.remove(new Peer(failed.workerId(), failed.endpoint()), connection)) {
            connection.retire();
        }
    }

    @Override
    public void close() {
        List<HeadConnection> open;
        synchronized (this) {
            closed = true;
            open = new ArrayList<>(byPeer.values());
            byPeer.clear();
        }
        open.forEach(HeadConnection::shutdownNow);
        loops.close();
    }

    private ManagedChannel connect(Peer peer) {
        String endpoint = peer.endpoint();
        if (endpoint.length() > Limits.MAX_ENDPOINT) {
            throw new IllegalArgumentException("an endpoint is too long");
        }
        int colon = endpoint.lastIndexOf(':');
        if (colon < 1) {
            throw new IllegalArgumentException("not host:port: " + endpoint);
        }
        String host = endpoint.substring(0, colon).replace("[", "").replace("]", "");
        int port = Integer.parseInt(endpoint, colon + 1, endpoint.length(), 10);
        return transport
                .secure(
                        loops.configure(NettyChannelBuilder.forAddress(host, port)),
                        PeerRule.worker(peer.workerId()))
                .proxyDetector(_ -> null)
                .withOption(
                        ChannelOption.CONNECT_TIMEOUT_MILLIS,
                        Math.toIntExact(time.stretch(GatewayLimits.HEAD_CONNECT_MILLIS)))
                .flowControlWindow(GatewayLimits.HEAD_WINDOW_BYTES)
                .maxInboundMessageSize(GatewayLimits.MAX_EVENT_BYTES)
                .keepAliveTime(GatewayLimits.HEAD_PING_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(
                        time.stretch(GatewayLimits.HEAD_PING_TIMEOUT_SECONDS), TimeUnit.SECONDS)
                .idleTimeout(GatewayLimits.HEAD_IDLE_SECONDS, TimeUnit.SECONDS)
                .disableRetry()
                .build();
    }
}
