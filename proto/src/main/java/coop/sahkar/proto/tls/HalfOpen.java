package coop.sahkar.proto.tls;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.HashMap;
import java.util.Map;

/**
 * Limits unauthenticated connections, in total and per address, so that one client cannot lock out
 * others by opening many. Thread-safe.
 */
public final class HalfOpen {
    /** The maximum number of unauthenticated connections per port. */
    public static final int MOST = 512;

    /** The maximum number of unauthenticated connections per remote address. */
    public static final int MOST_FROM_ONE = 128;

    private static final InetAddress UNKNOWN = InetAddress.getLoopbackAddress();

    private final Map<InetAddress, Integer> byAddress = new HashMap<>(); // guarded by this
    private int total; // guarded by this

    /**
     * Tries to acquire a slot for a connection. If this returns true, release it with {@link
     * #left}.
     */
    public synchronized boolean entered(SocketAddress from) {
        InetAddress address = address(from);
        int count = byAddress.getOrDefault(address, 0);
        if (total >= MOST || count >= MOST_FROM_ONE) {
            return false;
        }
        total++;
        byAddress.put(address, count + 1);
        return true;
    }

    /** Releases the slot of a connection that has authenticated or closed. */
    public synchronized void left(SocketAddress from) {
        total--;
        byAddress.computeIfPresent(address(from), (address, count) -> count > 1 ? count - 1 : null);
    }

    private static InetAddress address(SocketAddress from) {
        return from instanceof InetSocketAddress inet && inet.getAddress() != null
                ? inet.getAddress()
                : UNKNOWN;
    }
}
