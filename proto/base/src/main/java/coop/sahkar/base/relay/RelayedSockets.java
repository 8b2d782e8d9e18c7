package coop.sahkar.base.relay;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayGrpc;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * All relayed connections of this worker. Each has its own connection to the coordinator, so that a
 * slow reader does not block the others.
 */
public final class RelayedSockets implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RelayedSockets.class);
    private static final int MAX_SOCKETS = 1024;
    private static final long KEEP_ALIVE_SECONDS = 10;
    private static final long KEEP_ALIVE_TIMEOUT_SECONDS = 5;

    private final Time time;

    /** Never shut down: a channel whose executor rejects its last callback keeps its connection. */
    private final Executor executor = Thread::startVirtualThread;

    private final Set<RelayedSocket> open = ConcurrentHashMap.newKeySet();

    private final Transport transport;
    private volatile boolean closed;

    public RelayedSockets(Transport transport, Time time) {
        this.time = time;
        this.transport = transport;
    }

    /** Opens a new channel to a coordinator. */
    ManagedChannel channel(String coordinator) {
        return transport
                .to(coordinator, PeerRule.COORDINATOR)
                .disableRetry()
                .executor(executor)
                .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveTimeout(time.stretch(KEEP_ALIVE_TIMEOUT_SECONDS), TimeUnit.SECONDS)
                .build();
    }

    /**
     * Relays a socket until either side closes.
     *
     * @param first tells the coordinator which peer to connect
     */
    public void relay(Socket socket, String coordinator, RelayChunk first) {
        if (open.size() >= MAX_SOCKETS) {
            LOG.warn("Rejecting a relayed connection: the limit of {} is reached", MAX_SOCKETS);
            closeQuietly(socket);
            return;
        }
        RelayedSocket relayed = new RelayedSocket(socket, channel(coordinator), open::remove);
        open.add(relayed);
        var _ = RelayGrpc.newStub(relayed.channel()).carry(relayed);
        executor.execute(() -> relayed.pump(first));
        if (closed) {
            relayed.close();
        }
    }

    public static void closeQuietly(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            LOG.debug("closing a relayed socket failed", e);
        }
    }

    @Override
    public void close() {
        closed = true;
        open.forEach(RelayedSocket::close);
    }
}
