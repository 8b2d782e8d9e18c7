package coop.sahkar.worker.ring;

import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.SealedTicket;
import java.io.IOException;
import java.net.InetSocketAddress;

/** Opens connections to workers that are reachable only through a coordinator's relay. */
@FunctionalInterface
public interface RelayConnector {
    /**
     * Prepares one connection to a worker, without blocking.
     *
     * @param ticket for a session whose route includes both that worker and this one
     * @return the address to connect to; it accepts one connection
     * @throws IOException with a user-facing message, if no relay is available
     */
    InetSocketAddress open(RelayEndpoint target, SealedTicket ticket) throws IOException;
}
