package coop.sahkar.worker.relay;

import coop.sahkar.base.relay.RelayedSockets;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.ring.DirectTunnel;
import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A loopback port that leads to a relayed source of layers. A connection begins on the relay. If
 * the download lasts, a direct tunnel is searched; the relayed connection is then closed, and the
 * download resumes through the tunnel. Runs until its port is closed.
 */
final class DownloadProxy implements Runnable {
    /** A shorter download does not repay the handshakes of a search. */
    private static final long SEARCH_DELAY_MILLIS = 3_000;

    /** A peer whose tunnels keep breaking stays on the relay. */
    private static final int MAX_SEARCHES = 4;

    /**
     * After this many, the relay is probably refusing, so the next connection waits for the search.
     */
    private static final int MAX_RELAYED_PER_SEARCH = 3;

    private static final Logger LOG = LoggerFactory.getLogger(DownloadProxy.class);

    private final ServerSocket port;
    private final Relay relay;
    private final Supplier<Optional<DirectTunnel>> direct;
    private final Time time;
    private @Nullable CompletableFuture<Optional<DirectTunnel>> search;
    private int searches;
    private int relayed;

    /** Starts to carry a connection through the coordinator. */
    @FunctionalInterface
    interface Relay {
        void carry(Socket socket) throws IOException;
    }

    /**
     * Creates the proxy.
     *
     * @param direct searches for a tunnel, and blocks
     */
    DownloadProxy(
            ServerSocket port, Relay relay, Supplier<Optional<DirectTunnel>> direct, Time time) {
        this.port = port;
        this.relay = relay;
        this.direct = direct;
        this.time = time;
    }

    @Override
    public void run() {
        try {
            while (true) {
                connect(port.accept());
            }
        } catch (IOException e) {
            LOG.debug("A download's proxy is closed", e);
            whenFound(DirectTunnel::close);
        }
    }

    private void connect(Socket socket) throws IOException {
        Optional<DirectTunnel> found =
                search != null && (search.isDone() || relayed >= MAX_RELAYED_PER_SEARCH)
                        ? search.join()
                        : Optional.empty();
        if (found.isPresent()) {
            search = null;
            relayed = 0;
            Thread.startVirtualThread(() -> found.get().carry(socket));
            return;
        }
        relay.carry(socket);
        relayed++;
        if (search == null && searches++ < MAX_SEARCHES) {
            search = CompletableFuture.supplyAsync(this::searchIfOpen, Thread::startVirtualThread);
        }
        whenFound(_ -> RelayedSockets.closeQuietly(socket));
    }

    private void whenFound(Consumer<DirectTunnel> action) {
        if (search != null) {
            var _ = search.thenAccept(found -> found.ifPresent(action));
        }
    }

    private Optional<DirectTunnel> searchIfOpen() {
        try {
            time.sleep(SEARCH_DELAY_MILLIS, TimeUnit.MILLISECONDS);
            return port.isClosed() ? Optional.empty() : direct.get();
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            return Optional.empty();
        }
    }
}
