package coop.sahkar.worker.relay;

import java.io.IOException;
import java.net.ServerSocket;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tensor sources, each with an address that this machine can connect to until this is closed.
 *
 * @param addresses the source URLs to download from
 * @param tunnels loopback ports that forward to relayed workers
 */
public record TunneledSources(List<String> addresses, List<ServerSocket> tunnels)
        implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(TunneledSources.class);

    public TunneledSources {
        addresses = List.copyOf(addresses);
        tunnels = List.copyOf(tunnels);
    }

    @Override
    public void close() {
        for (ServerSocket tunnel : tunnels) {
            try {
                tunnel.close();
            } catch (IOException e) {
                LOG.debug("Closing a relay tunnel failed", e);
            }
        }
    }
}
