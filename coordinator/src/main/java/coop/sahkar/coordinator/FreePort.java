package coop.sahkar.coordinator;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Ports for processes that must be told one. They lie below those that the system gives away: any
 * connection could take one of those while the process starts, or is down for a moment.
 */
public final class FreePort {
    private static final int FIRST = 12_000;
    private static final int COUNT = 20_000;
    private static final int MOST_TRIES = 100;

    /** One after the other, so that none is given twice before it is used. */
    private static final AtomicInteger NEXT =
            new AtomicInteger(ThreadLocalRandom.current().nextInt(COUNT));

    private FreePort() {}

    /** Picks one at which nobody listens on loopback. */
    public static int pick() throws IOException {
        return pick(InetAddress.getLoopbackAddress().getHostAddress());
    }

    /** The same at another address of this machine. */
    public static int pick(String host) throws IOException {
        for (int i = 0; i < MOST_TRIES; i++) {
            int port = FIRST + Math.floorMod(NEXT.getAndIncrement(), COUNT);
            try (ServerSocket _ = new ServerSocket(port, 1, InetAddress.getByName(host))) {
                return port;
            } catch (BindException taken) {
                // The next one will do.
            }
        }
        throw new IOException("no port is free at " + host);
    }
}
