package coop.sahkar.coordinator.control.tunnel;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.coordinator.relay.RelayManager;
import coop.sahkar.coordinator.relay.RelayTokens;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.v1.OfferAccepted;
import coop.sahkar.proto.v1.OfferRequest;
import coop.sahkar.proto.v1.PublishersGrpc;
import coop.sahkar.proto.v1.RelayCall;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Registers publishers with the relay, so that workers can download from a publisher that accepts
 * no connections. Soft state: an offer lasts as long as its stream, and publishers repeat it after
 * a restart. Thread-safe.
 */
public final class PublisherService extends PublishersGrpc.PublishersImplBase {
    static final int MAX_OFFERS = 256;

    /** Not scaled by the timeout factor: the kernel answers, and a failure only means relaying. */
    private static final int PROBE_TIMEOUT_MILLIS = 1_000;

    private final String coordinatorId;
    private final RelayManager relay;
    private final RelayTokens tokens;
    private final Supplier<List<String>> peers;

    /** By publisher id, oldest first. Guarded by this. */
    private final Map<String, OfferStream> streams = new LinkedHashMap<>();

    private volatile Runnable onChange = () -> {};

    /**
     * Creates the service.
     *
     * @param peers supplies the addresses of the other coordinators
     */
    public PublisherService(
            String coordinatorId,
            RelayManager relay,
            RelayTokens tokens,
            Supplier<List<String>> peers) {
        this.coordinatorId = coordinatorId;
        this.relay = relay;
        this.tokens = tokens;
        this.peers = peers;
    }

    /** Sets the listener that runs after an offer begins or ends. */
    public void onChange(Runnable listener) {
        onChange = listener;
    }

    @Override
    public void offer(OfferRequest request, StreamObserver<RelayCall> out) {
        ServerCallStreamObserver<RelayCall> call = (ServerCallStreamObserver<RelayCall>) out;
        RelayService.CallNotifier notifier = new RelayService.CallNotifier(call);
        if (!isValid(request)) {
            notifier.close(
                    Problem.of(
                            Problem.Kind.INVALID_REQUEST,
                            "An offer needs a publisher id, a model id and host:port."));
            return;
        }
        PeerOrigin origin = PeerOrigin.ofCurrentCall();
        PublisherOffer offer =
                new PublisherOffer(
                        request.getPublisherId(),
                        request.getModelId(),
                        request.getEndpoint(),
                        origin,
                        probe(request.getEndpoint(), origin));
        OfferStream stream = new OfferStream(offer, notifier);
        call.setOnCancelHandler(() -> remove(stream));
        Optional<Problem> refusal = add(stream);
        refusal.ifPresent(notifier::close);
        if (call.isCancelled()) {
            remove(stream);
        }
    }

    private static boolean isValid(OfferRequest request) {
        try {
            return RelayEndpoint.isPublisher(request.getPublisherId())
                    && !request.getModelId().isEmpty()
                    && request.getModelId().length() <= Limits.MAX_ENDPOINT
                    && request.getEndpoint().length() <= Limits.MAX_ENDPOINT
                    && parse(request.getEndpoint()).getPort() > 0;
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    private static URI parse(String endpoint) {
        return URI.create("sahkar://" + endpoint);
    }

    /** Returns where the publisher accepts connections; null if there is no such address. */
    private static @Nullable DirectEndpoint probe(String endpoint, PeerOrigin origin) {
        return DirectEndpoint.resolve(endpoint, origin, origin.scope(), false).stream()
                .filter(candidate -> acceptsConnections(candidate.endpoint()))
                .findFirst()
                .orElse(null);
    }

    private static boolean acceptsConnections(String endpoint) {
        try (Socket socket = new Socket()) {
            URI address = parse(endpoint);
            socket.connect(
                    new InetSocketAddress(address.getHost(), address.getPort()),
                    PROBE_TIMEOUT_MILLIS);
            return true;
        } catch (IOException | IllegalArgumentException e) {
            return false;
        }
    }

    private synchronized Optional<Problem> add(OfferStream stream) {
        String id = stream.offer.id();
        if (streams.size() >= MAX_OFFERS && !streams.containsKey(id)) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.OVERLOADED,
                            "This coordinator already relays for the maximum of %d publishers."
                                    .formatted(MAX_OFFERS)));
        }
        Optional<Problem> refusal = relay.attach(id, stream.notifier);
        if (refusal.isEmpty()) {
            streams.put(id, stream);
            stream.sendAccepted(peers.get());
            onChange.run();
        }
        return refusal;
    }

    private void remove(OfferStream stream) {
        relay.detach(stream.offer.id(), stream.notifier);
        synchronized (this) {
            streams.remove(stream.offer.id(), stream);
        }
        onChange.run();
    }

    /** Notifies the publishers if the set of coordinators has changed. */
    public synchronized void sendCoordinators() {
        if (!streams.isEmpty()) {
            List<String> current = peers.get();
            List.copyOf(streams.values()).forEach(stream -> stream.sendAccepted(current));
        }
    }

    /** True if a publisher currently serves the model through this coordinator. */
    public boolean isOffered(String modelId) {
        return newestOffer(modelId).isPresent();
    }

    synchronized Optional<PublisherOffer> newestOffer(String modelId) {
        return streams.values().stream()
                .map(stream -> stream.offer)
                .filter(offer -> offer.modelId().equals(modelId))
                .reduce((_, newer) -> newer);
    }

    /** Returns the id of the model that a publisher offers; empty if it is not attached. */
    synchronized Optional<String> modelOf(String publisherId) {
        return Optional.ofNullable(streams.get(publisherId)).map(stream -> stream.offer.modelId());
    }

    /** One publisher's stream. Guarded by the service's lock. */
    private final class OfferStream {
        final PublisherOffer offer;
        final RelayService.CallNotifier notifier;
        private @Nullable List<String> sentPeers;

        OfferStream(PublisherOffer offer, RelayService.CallNotifier notifier) {
            this.offer = offer;
            this.notifier = notifier;
        }

        void sendAccepted(List<String> current) {
            if (!current.equals(sentPeers)) {
                sentPeers = current;
                OfferAccepted.Builder accepted =
                        OfferAccepted.newBuilder()
                                .setCoordinatorId(coordinatorId)
                                .setToken(ByteString.copyFrom(tokens.tokenFor(offer.id())))
                                .addAllOtherCoordinators(current);
                notifier.send(RelayCall.newBuilder().setAccepted(accepted).build());
            }
        }
    }

    /** Returns the addresses at which this coordinator reaches the publishers of a model. */
    public List<String> localEndpoints(String modelId) {
        List<PublisherOffer> offers;
        synchronized (this) {
            offers =
                    streams.values().stream()
                            .map(stream -> stream.offer)
                            .filter(offer -> offer.modelId().equals(modelId))
                            .toList();
        }
        return offers.stream()
                .flatMap(offer ->
                        offer.verified() == null
                                ? relay.proxyEndpoint(offer.id()).stream()
                                : Stream.of(offer.verified().endpoint()))
                .toList();
    }
}
