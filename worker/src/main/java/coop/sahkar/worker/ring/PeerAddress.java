package coop.sahkar.worker.ring;

import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.Optional;

/**
 * The target of a link. A worker that restarted on another port is a different peer.
 *
 * @param endpoint {@code host:port}, or a relay endpoint
 */
record PeerAddress(String workerId, String endpoint) {
    static PeerAddress of(RouteStage stage) {
        return new PeerAddress(stage.workerId(), stage.endpoint());
    }

    /**
     * Equal for addresses that share one link. Each coordinator names its own relay, but a worker
     * keeps only one inbound link per peer.
     */
    PeerAddress key() {
        return RelayEndpoint.relayed(endpoint) ? new PeerAddress(workerId, "relay") : this;
    }

    /** The unresolved socket address, or empty when the endpoint is not {@code host:port}. */
    Optional<InetSocketAddress> socketAddress() {
        try {
            URI uri = new URI("ring://" + endpoint).parseServerAuthority();
            if (uri.getHost() == null || uri.getPort() < 1 || uri.getPort() > 0xffff) {
                return Optional.empty();
            }
            return Optional.of(InetSocketAddress.createUnresolved(host(uri), uri.getPort()));
        } catch (URISyntaxException e) {
            return Optional.empty();
        }
    }

    private static String host(URI uri) {
        String host = uri.getHost();
        return host.startsWith("[") ? host.substring(1, host.length() - 1) : host;
    }

    /** The peer's name for messages. */
    @Override
    public String toString() {
        return "worker " + workerId + " at " + endpoint;
    }
}
