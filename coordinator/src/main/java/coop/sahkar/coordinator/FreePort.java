package coop.sahkar.coordinator;

import coop.sahkar.base.net.PortProbe;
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
 * Picks ports for processes that must be given one in advance. The ports lie below the ephemeral
 * range, where any outgoing connection could take one while the process starts or restarts.
 */
public final class FreePort {
    private static final int FIRST_PORT = 12_000;
    private static final int PORT_COUNT = 20_000;

    /** Ports are handed out sequentially, so that none is returned twice before it is bound. */
    private static final AtomicInteger NEXT_OFFSET =
            new AtomicInteger(ThreadLocalRandom.current().nextInt(PORT_COUNT));

    private static final int MAX_RESERVATIONS = 256;

    /**
     * UDP sockets on the ports picked last, never read. They keep this class in other processes
     * from picking a port that is not listening yet. Guarded by the class.
     */
    private static final Deque<DatagramSocket> RESERVATIONS = new ArrayDeque<>();

    private FreePort() {}

    /** Picks a free port on loopback. */
    public static int pick() throws IOException {
        return pick(InetAddress.getLoopbackAddress().getHostAddress());
    }

    /** Picks a free port on the given local address. */
    public static int pick(String host) throws IOException {
        InetAddress address = InetAddress.getByName(host);
        PortProbe.check(new InetSocketAddress(address, 0)); // fails if the address is not local
        for (int i = 0; i < PORT_COUNT; i++) {
            int port = FIRST_PORT + Math.floorMod(NEXT_OFFSET.getAndIncrement(), PORT_COUNT);
            try {
                reserve(new InetSocketAddress(address, port));
                return port;
            } catch (BindException taken) {
                // Try the next port.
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
