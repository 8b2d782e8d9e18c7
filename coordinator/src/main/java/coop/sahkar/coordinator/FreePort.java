package coop.sahkar.coordinator;

import coop.sahkar.coordinator.raft.PortProbe;
import java.io.IOException;
import java.net.BindException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Ports for processes that must be told one. They lie below those that the system gives away: any
 * connection could take one of those while the process starts, or is down for a moment.
 */
public final class FreePort {
    private static final int FIRST = 12_000;
    private static final int COUNT = 20_000;

    /** One after the other, so that none is given twice before it is used. */
    private static final AtomicInteger NEXT =
            new AtomicInteger(ThreadLocalRandom.current().nextInt(COUNT));

    private static final int MAX_RESERVATIONS = 256;

    /**
     * UDP sockets on the ports picked last, never read. They keep this class in other processes
     * from picking a port that is not listening yet. Guarded by the class.
     */
    private static final Deque<DatagramSocket> RESERVATIONS = new ArrayDeque<>();

    private FreePort() {}

    /** Picks one at which nobody listens on loopback. */
    public static int pick() throws IOException {
        return pick(InetAddress.getLoopbackAddress().getHostAddress());
    }

    /** The same at another address of this machine. */
    public static int pick(String host) throws IOException {
        InetAddress address = InetAddress.getByName(host);
        PortProbe.check(new InetSocketAddress(address, 0)); // fails if it is another machine's
        for (int i = 0; i < COUNT; i++) {
            int port = FIRST + Math.floorMod(NEXT.getAndIncrement(), COUNT);
            try {
                reserve(new InetSocketAddress(address, port));
                return port;
            } catch (BindException taken) {
                // The next one will do.
            }
        }
        throw new IOException("no port is free at " + host);
    }

    private static synchronized void reserve(InetSocketAddress address) throws IOException {
        PortProbe.check(address);
        RESERVATIONS.add(new DatagramSocket(address));
        if (RESERVATIONS.size() > MAX_RESERVATIONS) {
            RESERVATIONS.remove().close();
        }
    }
}
