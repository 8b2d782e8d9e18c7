package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Limits unauthenticated connections, in total and per address, so that one client cannot lock out
 * others by opening many. Thread-safe.
 */
@Internal
public final class HalfOpen {
    /** The maximum number of unauthenticated connections per port. */
    public static final int MOST = 512;

    /** The maximum number of unauthenticated connections per remote address. */
    public static final int MOST_FROM_ONE = 128;

    private static final InetAddress UNKNOWN = InetAddress.getLoopbackAddress();

    /** An IPv6 client controls all addresses of its /64. */
    private static final int IPV6_PREFIX_BYTES = 8;

    private final Predicate<InetAddress> isProxy;
    private final Map<InetAddress, Integer> byAddress = new HashMap<>(); // guarded by this
    private int total; // guarded by this

    public HalfOpen() {
        this(address -> false);
    }

    /**
     * Exempts reverse proxies from the limit per address: their connections belong to many clients,
     * whose addresses are not known before the handshake.
     */
    public HalfOpen(Predicate<InetAddress> isProxy) {
        this.isProxy = isProxy;
    }

    /** Returns the key for a limit per address: the address, or its /64 prefix for IPv6. */
    public static InetAddress network(InetAddress address) {
        if (!(address instanceof Inet6Address) || address.isLoopbackAddress()) {
            return address;
        }
        byte[] bytes = address.getAddress();
        Arrays.fill(bytes, IPV6_PREFIX_BYTES, bytes.length, (byte) 0);
        try {
            return InetAddress.getByAddress(bytes);
        } catch (UnknownHostException e) {
            throw new IllegalStateException("masking cannot change an address's length", e);
        }
    }

    /**
     * Tries to acquire a slot for a connection. If this returns true, release it with {@link
     * #left}.
     */
    public synchronized boolean entered(SocketAddress from) {
        InetAddress address = key(from);
        int count = byAddress.getOrDefault(address, 0);
        if (total >= MOST || (count >= MOST_FROM_ONE && !isProxy.test(address(from)))) {
            return false;
        }
        total++;
        byAddress.put(address, count + 1);
        return true;
    }

    /** Releases the slot of a connection that has authenticated or closed. */
    public synchronized void left(SocketAddress from) {
        total--;
        byAddress.computeIfPresent(key(from), (address, count) -> count > 1 ? count - 1 : null);
    }

    /** A proxy's connections do not count against its neighbors in the same /64. */
    private InetAddress key(SocketAddress from) {
        InetAddress address = address(from);
        return isProxy.test(address) ? address : network(address);
    }

    private static InetAddress address(SocketAddress from) {
        return from instanceof InetSocketAddress inet && inet.getAddress() != null
                ? inet.getAddress()
                : UNKNOWN;
    }
}
