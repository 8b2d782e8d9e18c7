package coop.sahkar.worker.relay;

import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.WhoRequest;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses between a publisher's own endpoint and its relays. Only the worker can test the path
 * between the two, and a private address may belong to a different machine in its network.
 */
final class PublisherPath {
    static final String SOURCE_SCHEME = "sahkar://";

    private static final Logger LOG = LoggerFactory.getLogger(PublisherPath.class);

    /** Not scaled by the timeout factor: the kernel answers, and a failure only means relaying. */
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    private static final int PROBE_TIMEOUT_MILLIS = 5_000;
    private static final int MAX_RESPONSE_BYTES = 1024;

    private final Transport transport;
    private final Time time;

    PublisherPath(Transport transport, Time time) {
        this.transport = transport;
        this.time = time;
    }

    /**
     * Removes the publisher's relays if it responds at its endpoint, and otherwise the endpoint.
     *
     * @param sources in the order that {@code AssignedShard.sources} specifies
     */
    List<String> choose(List<String> sources) {
        boolean hasBoth =
                sources.size() > 1
                        && sources.getFirst().startsWith(SOURCE_SCHEME)
                        && relayOf(sources.getFirst()).isEmpty()
                        && publisherOf(sources.get(1)).isPresent();
        if (!hasBoth) {
            return sources;
        }
        String endpoint = sources.getFirst().substring(SOURCE_SCHEME.length());
        return responds(endpoint, publisherOf(sources.get(1)).orElseThrow())
                ? sources.stream().filter(source -> publisherOf(source).isEmpty()).toList()
                : sources.subList(1, sources.size());
    }

    /** Parses a source that is reached through a relay; empty for any other source. */
    static Optional<RelayEndpoint> relayOf(String source) {
        return source.startsWith(SOURCE_SCHEME)
                ? RelayEndpoint.read(source.substring(SOURCE_SCHEME.length()))
                : Optional.empty();
    }

    private static Optional<String> publisherOf(String source) {
        return relayOf(source).map(RelayEndpoint::workerId).filter(RelayEndpoint::isPublisher);
    }

    private boolean responds(String endpoint, String publisherId) {
        ManagedChannel channel = null;
        try {
            channel =
                    transport
                            .to("dns:///" + endpoint, PeerRule.MEMBER)
                            .disableRetry()
                            .maxInboundMessageSize(MAX_RESPONSE_BYTES)
                            .withOption(
                                    ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                            .build();
            return ReachGrpc.newBlockingStub(channel)
                    .withDeadlineAfter(time.stretch(PROBE_TIMEOUT_MILLIS), TimeUnit.MILLISECONDS)
                    .who(WhoRequest.getDefaultInstance())
                    .getWorkerId()
                    .equals(publisherId);
        } catch (StatusRuntimeException | IllegalArgumentException e) {
            LOG.info("The publisher does not respond at {}; using the relay", endpoint);
            return false;
        } finally {
            if (channel != null) {
                channel.shutdownNow();
            }
        }
    }
}
