package coop.sahkar.worker.relay;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.ring.DirectTunnel;
import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A loopback port that leads to a relayed source of layers. A connection begins on the relay. If
 * the download lasts, a direct tunnel is searched; the relayed connection is then closed, and the
 * download resumes through the tunnel. Runs on one thread until its port is closed.
 *
 * @param direct searches for a tunnel, and blocks
 */
record DownloadProxy(
        ServerSocket port, Relay relay, Supplier<Optional<DirectTunnel>> direct, Time time)
        implements Runnable {
    /** A shorter download does not repay the handshakes of a search. */
    static final long SEARCH_DELAY_MILLIS = 3_000;

    /** A peer whose tunnels keep breaking stays on the relay. */
    private static final int MAX_TUNNELS = 2;

    private static final Logger LOG = LoggerFactory.getLogger(DownloadProxy.class);

    /** Starts to carry a connection through the coordinator. */
    @FunctionalInterface
    interface Relay {
        void carry(Socket socket) throws IOException;
    }

    @Override
    public void run() {
        try {
            int tunnelsLeft = MAX_TUNNELS;
            while (!port.isClosed()) {
                Socket relayed = port.accept();
                relay.carry(relayed);
                tunnelsLeft = tunnelsLeft > 0 && moveToTunnel(relayed) ? tunnelsLeft - 1 : 0;
            }
        } catch (IOException e) {
            LOG.debug("A download's proxy is closed", e);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns false if there is no tunnel, and otherwise when it has ended. */
    private boolean moveToTunnel(Socket relayed) throws IOException, InterruptedException {
        time.sleep(SEARCH_DELAY_MILLIS, TimeUnit.MILLISECONDS);
        Optional<DirectTunnel> found = port.isClosed() ? Optional.empty() : direct.get();
        if (found.isPresent()) {
            try (DirectTunnel tunnel = found.get()) {
                relayed.close();
                tunnel.carry(port.accept());
            }
        }
        return found.isPresent();
    }
}
