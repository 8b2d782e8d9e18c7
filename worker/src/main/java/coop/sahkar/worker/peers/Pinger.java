package coop.sahkar.worker.peers;

import java.util.List;
import java.util.OptionalLong;

/** Sends pings. Used by one thread. */
interface Pinger extends AutoCloseable {
    /**
     * Blocks for a few pings and returns the shortest round trip in nanoseconds; empty if the peer
     * does not reply or a different worker does.
     */
    OptionalLong roundTripNanos(PingTarget peer);

    /** Closes the connections to all other peers. */
    void retainConnections(List<PingTarget> peers);

    @Override
    void close();
}
