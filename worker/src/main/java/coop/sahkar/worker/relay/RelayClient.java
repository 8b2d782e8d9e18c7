package coop.sahkar.worker.relay;

import com.google.protobuf.ByteString;
import coop.sahkar.base.relay.RelayListener;
import coop.sahkar.base.relay.RelayedSockets;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.RelayAnswer;
import coop.sahkar.proto.v1.RelayAttachRequest;
import coop.sahkar.proto.v1.RelayCall;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayDial;
import coop.sahkar.proto.v1.RelayGrpc;
import coop.sahkar.worker.ring.DirectLinkPorts;
import coop.sahkar.worker.ring.DirectTunnel;
import coop.sahkar.worker.ring.RelayConnector;
import io.grpc.Channel;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A worker's client for its coordinators' relays, for both incoming and outgoing connections.
 * Thread-safe.
 */
public final class RelayClient implements RelayConnector, DirectLinkPorts, AutoCloseable {

    private static final int FETCH_BACKLOG = 16;
    private static final Logger LOG = LoggerFactory.getLogger(RelayClient.class);

    /** A prepared tunnel is closed if nothing connects to it within this time. */
    private static final int ACCEPT_TIMEOUT_MILLIS = 5_000;

    private final Time time;
    private final String workerId;
    private final RelayedSockets sockets;
    private final PublisherPath publisherPath;
    private final ScheduledExecutorService executor;
    private final Map<String, ByteString> tokens = new ConcurrentHashMap<>();
    private final Map<String, RelayListener> listeners = new ConcurrentHashMap<>();
    private final Map<String, String> publicAddresses = new ConcurrentHashMap<>();

    /** Maps a coordinator's address in relay endpoints to the one that this worker dialed. */
    private final Map<String, String> dialedAddresses = new ConcurrentHashMap<>();

    /**
     * Creates a client.
     *
     * @param transport connects to coordinators
     */
    public RelayClient(String workerId, Transport transport, Time time) {
        this.time = time;
        this.workerId = workerId;
        this.publisherPath = new PublisherPath(transport, time);
        this.sockets = new RelayedSockets(transport, time);
        this.executor = time.newScheduler("relay");
    }

    /**
     * Records that a coordinator admitted this worker.
     *
     * @param coordinator {@code host:port}
     * @param token proves the admission to that coordinator's relay
     */
    public void onAdmitted(String coordinator, ByteString token) {
        tokens.put(coordinator, token);
    }

    /**
     * Records the address under which an attached coordinator appears in relay endpoints. This
     * worker may be unable to reach it, for example from behind the coordinator's own router.
     *
     * @param relayAddress empty if the coordinator did not send one
     */
    public void setRelayAddress(String coordinator, String relayAddress) {
        String previous =
                relayAddress.isEmpty() ? null : dialedAddresses.put(relayAddress, coordinator);
        if (previous != null && !previous.equals(coordinator)) {
            stopListening(previous); // two listeners at one relay would keep replacing each other
        }
    }

    /**
     * Starts accepting connections through a coordinator, retrying until it agrees. Called by one
     * thread.
     *
     * @param localAddress the address on which this worker listens
     */
    public void listen(String coordinator, InetSocketAddress localAddress) {
        RelayListener existing = listeners.get(coordinator);
        if (existing != null) {
            existing.retryNow();
            return;
        }
        RelayListener listener =
                new RelayListener(
                        new WorkerRegistration(coordinator),
                        coordinator,
                        localAddress,
                        sockets,
                        executor,
                        time);
        listeners.put(coordinator, listener);
        listener.start();
    }

    /** Stops accepting connections through a coordinator; established ones stay open. */
    public void stopListening(String coordinator) {
        RelayListener listener = listeners.remove(coordinator);
        if (listener != null) {
            listener.close();
        }
    }

    @Override
    public InetSocketAddress open(RelayEndpoint target, SealedTicket ticket) throws IOException {
        String coordinator = dialedAddress(target);
        RelayChunk request =
                chunk(connectRequest(coordinator, target).setTicket(Tickets.toWire(ticket)));
        ServerSocket tunnel = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        tunnel.setSoTimeout(Math.toIntExact(time.stretch(ACCEPT_TIMEOUT_MILLIS)));
        Thread.ofVirtual().name("relay-dial").start(() -> accept(tunnel, coordinator, request));
        return new InetSocketAddress(tunnel.getInetAddress(), tunnel.getLocalPort());
    }

    @Override
    public String dialedAddress(RelayEndpoint target) throws IOException {
        String address = dialedAddresses.getOrDefault(target.coordinator(), target.coordinator());
        if (!tokens.containsKey(address)) {
            throw new IOException(
                    "it is reachable only through coordinator %s, which this worker is not attached to"
                            .formatted(target.coordinator()));
        }
        return address;
    }

    @Override
    public Optional<String> publicAddress(String coordinator) {
        return Optional.ofNullable(publicAddresses.get(coordinator));
    }

    /** Records where other machines reach a coordinator that is on this one. */
    public void setPublicAddress(String coordinator, String address) {
        publicAddresses.put(coordinator, address);
    }

    private RelayDial.Builder connectRequest(String coordinator, RelayEndpoint target) {
        return RelayDial.newBuilder()
                .setWorkerId(workerId)
                .setToken(token(coordinator))
                .setTargetId(target.workerId());
    }

    @Override
    public ByteString token(String coordinator) {
        return tokens.getOrDefault(coordinator, ByteString.EMPTY);
    }

    private static RelayChunk chunk(RelayDial.Builder request) {
        return RelayChunk.newBuilder().setDial(request).build();
    }

    /**
     * Opens loopback tunnels to the tensor sources that are relayed; other sources are unchanged.
     * May block while it probes a publisher.
     *
     * @param sources as listed in an assignment; unreachable ones are omitted
     * @param direct searches for a direct connection to a worker
     */
    public TunneledSources openTunnels(
            List<String> sources, Function<RelayEndpoint, Optional<DirectTunnel>> direct) {
        List<String> addresses = new ArrayList<>();
        List<ServerSocket> tunnels = new ArrayList<>();
        for (String source : publisherPath.choose(sources)) {
            RelayEndpoint relayed = PublisherPath.relayOf(source).orElse(null);
            if (relayed == null) {
                addresses.add(source);
                continue;
            }
            try {
                var _ = dialedAddress(relayed);
                ServerSocket tunnel =
                        new ServerSocket(0, FETCH_BACKLOG, InetAddress.getLoopbackAddress());
                tunnels.add(tunnel);
                addresses.add(
                        PublisherPath.SOURCE_SCHEME
                                + tunnel.getInetAddress().getHostAddress()
                                + ":"
                                + tunnel.getLocalPort());
                Thread.ofVirtual()
                        .name("relay-fetch")
                        .start(
                                new DownloadProxy(
                                        tunnel,
                                        socket -> relay(socket, relayed),
                                        () ->
                                                RelayEndpoint.isPublisher(relayed.workerId())
                                                        ? Optional.empty()
                                                        : direct.apply(relayed),
                                        time));
            } catch (IOException e) {
                LOG.info("Skipping source {}: {}", source, e.getMessage());
            }
        }
        return new TunneledSources(addresses, tunnels);
    }

    /** Looks up the token for each connection, since a restarted coordinator issues a new one. */
    private void relay(Socket socket, RelayEndpoint target) throws IOException {
        String coordinator = dialedAddress(target);
        sockets.relay(socket, coordinator, chunk(connectRequest(coordinator, target)));
    }

    private void accept(ServerSocket tunnel, String coordinator, RelayChunk request) {
        Socket socket;
        try (tunnel) {
            socket = tunnel.accept();
        } catch (IOException e) {
            LOG.debug("The tunnel to {} was not used", request.getDial().getTargetId(), e);
            return;
        }
        sockets.relay(socket, coordinator, request);
    }

    /** This worker's registration at one coordinator's relay. */
    private final class WorkerRegistration implements RelayListener.Registration {
        private final String coordinator;

        WorkerRegistration(String coordinator) {
            this.coordinator = coordinator;
        }

        @Override
        public void open(Channel channel, StreamObserver<RelayCall> calls) {
            RelayAttachRequest.Builder request =
                    RelayAttachRequest.newBuilder()
                            .setWorkerId(workerId)
                            .setToken(token(coordinator));
            RelayGrpc.newStub(channel).attach(request.build(), calls);
        }

        @Override
        public RelayAnswer.Builder credentials() {
            return RelayAnswer.newBuilder().setWorkerId(workerId).setToken(token(coordinator));
        }
    }

    @Override
    public void close() {
        listeners.values().forEach(RelayListener::close);
        executor.shutdown();
        sockets.close();
    }
}
