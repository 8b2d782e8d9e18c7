package coop.sahkar.worker.relay;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayDial;
import coop.sahkar.worker.ring.RelayConnector;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A worker's client for its coordinators' relays, for both incoming and outgoing connections.
 * Thread-safe.
 */
public final class RelayClient implements RelayConnector, AutoCloseable {
    private static final String SOURCE_SCHEME = "sahkar://";
    private static final int FETCH_BACKLOG = 16;
    private static final Logger LOG = LoggerFactory.getLogger(RelayClient.class);

    /** A prepared tunnel is closed if nothing connects to it within this time. */
    private static final int ACCEPT_TIMEOUT_MILLIS = 5_000;

    private final Time time;
    private final String workerId;
    private final RelayedSockets sockets;
    private final ScheduledExecutorService executor;
    private final Map<String, ByteString> tokens = new ConcurrentHashMap<>();
    private final Map<String, RelayListener> listeners = new ConcurrentHashMap<>();

    /**
     * Creates a client.
     *
     * @param transport connects to coordinators
     */
    public RelayClient(String workerId, Transport transport, Time time) {
        this.time = time;
        this.workerId = workerId;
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
                        workerId,
                        coordinator,
                        localAddress,
                        () -> tokens.getOrDefault(coordinator, ByteString.EMPTY),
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
        RelayChunk request = chunk(connectRequest(target).setTicket(Tickets.toWire(ticket)));
        ServerSocket tunnel = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        tunnel.setSoTimeout(Math.toIntExact(time.stretch(ACCEPT_TIMEOUT_MILLIS)));
        Thread.ofVirtual().name("relay-dial").start(() -> accept(tunnel, target, request));
        return new InetSocketAddress(tunnel.getInetAddress(), tunnel.getLocalPort());
    }

    private RelayDial.Builder connectRequest(RelayEndpoint target) throws IOException {
        ByteString token = tokens.get(target.coordinator());
        if (token == null) {
            throw new IOException(
                    "it is reachable only through coordinator %s, which this worker is not attached to"
                            .formatted(target.coordinator()));
        }
        return RelayDial.newBuilder()
                .setWorkerId(workerId)
                .setToken(token)
                .setTargetId(target.workerId());
    }

    private static RelayChunk chunk(RelayDial.Builder request) {
        return RelayChunk.newBuilder().setDial(request).build();
    }

    /**
     * Opens loopback tunnels to tensor sources that are relayed workers; other sources are
     * unchanged.
     *
     * @param sources as listed in an assignment; unreachable ones are omitted
     */
    public TunneledSources openTunnels(List<String> sources) {
        List<String> addresses = new ArrayList<>();
        List<ServerSocket> tunnels = new ArrayList<>();
        for (String source : sources) {
            String endpoint =
                    source.startsWith(SOURCE_SCHEME)
                            ? source.substring(SOURCE_SCHEME.length())
                            : "";
            RelayEndpoint relayed = RelayEndpoint.read(endpoint).orElse(null);
            if (relayed == null) {
                addresses.add(source);
                continue;
            }
            try {
                RelayChunk request = chunk(connectRequest(relayed));
                ServerSocket tunnel =
                        new ServerSocket(0, FETCH_BACKLOG, InetAddress.getLoopbackAddress());
                tunnels.add(tunnel);
                addresses.add(
                        SOURCE_SCHEME
                                + tunnel.getInetAddress().getHostAddress()
                                + ":"
                                + tunnel.getLocalPort());
                Thread.ofVirtual()
                        .name("relay-fetch")
                        .start(() -> acceptAll(tunnel, relayed, request));
            } catch (IOException e) {
                LOG.info("Skipping source {}: {}", source, e.getMessage());
            }
        }
        return new TunneledSources(addresses, tunnels);
    }

    private void acceptAll(ServerSocket tunnel, RelayEndpoint target, RelayChunk request) {
        try {
            while (true) {
                sockets.relay(tunnel.accept(), target.coordinator(), request);
            }
        } catch (IOException e) {
            LOG.debug("The download tunnel to {} is closed", target);
        }
    }

    private void accept(ServerSocket tunnel, RelayEndpoint target, RelayChunk request) {
        Socket socket;
        try (tunnel) {
            socket = tunnel.accept();
        } catch (IOException e) {
            LOG.debug("The tunnel to {} was not used", target, e);
            return;
        }
        sockets.relay(socket, target.coordinator(), request);
    }

    @Override
    public void close() {
        listeners.values().forEach(RelayListener::close);
        executor.shutdown();
        sockets.close();
    }
}
