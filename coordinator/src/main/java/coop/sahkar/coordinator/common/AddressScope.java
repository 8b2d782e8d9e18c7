package coop.sahkar.coordinator.common;

import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.util.List;
import java.util.Locale;

/** The area within which an address is usable, from the narrowest to the widest. */
public enum AddressScope {
    /** Loopback and wildcard addresses. */
    MACHINE,
    /** Link-local addresses, which routers do not forward. */
    LINK,
    /** Private networks: RFC 1918, carrier-grade NAT and IPv6 unique local addresses. */
    NETWORK,
    /** All other addresses. */
    INTERNET;

    /** True if an address of this scope can be used from the other scope. */
    public boolean covers(AddressScope other) {
        return compareTo(other) >= 0;
    }

    /** Classifies an address by its value alone. */
    public static AddressScope of(InetAddress address) {
        if (address.isLoopbackAddress() || address.isAnyLocalAddress()) {
            return MACHINE;
        }
        if (address.isLinkLocalAddress()) {
            return LINK;
        }
        byte[] bytes = address.getAddress();
        boolean carrierNat = bytes.length == 4 && bytes[0] == 100 && (bytes[1] & 0xc0) == 64;
        boolean uniqueLocal = bytes.length == 16 && (bytes[0] & 0xfe) == 0xfc;
        return address.isSiteLocalAddress() || carrierNat || uniqueLocal ? NETWORK : INTERNET;
    }

    /**
     * Classifies {@code host:port} without a DNS lookup. A host name other than {@code localhost}
     * counts as {@link #INTERNET}.
     */
    public static AddressScope ofEndpoint(String endpoint) {
        String host = host(endpoint).toLowerCase(Locale.ROOT);
        if (host.isEmpty() || host.equals("localhost") || host.endsWith(".localhost")) {
            return MACHINE;
        }
        try {
            return of(InetAddress.ofLiteral(host));
        } catch (IllegalArgumentException e) {
            return INTERNET;
        }
    }

    /** Returns where a peer is located, given the address from which it connected. */
    public static AddressScope ofPeer(InetAddress origin) {
        return isOnThisMachine(origin) ? MACHINE : of(origin);
    }

    /**
     * Returns the scope for which a successful probe of {@code host:port} from this machine is
     * evidence. A probe of one of this machine's own addresses passes no firewall, so it proves
     * nothing about the internet. May block for a DNS lookup.
     */
    public static AddressScope ofProbed(String endpoint) {
        AddressScope literal = ofEndpoint(endpoint);
        if (literal != INTERNET) {
            return literal;
        }
        try {
            InetAddress address = InetAddress.getByName(host(endpoint));
            // Debian maps the machine's host name to 127.0.1.1; its network may resolve it too.
            return isOnThisMachine(address) ? NETWORK : of(address);
        } catch (UnknownHostException e) {
            return MACHINE;
        }
    }

    /** Removes the endpoints that only this machine can use, unless there are no others. */
    public static List<String> preferShared(List<String> endpoints) {
        List<String> shared = endpoints.stream().filter(e -> ofEndpoint(e) != MACHINE).toList();
        return shared.isEmpty() ? endpoints : shared;
    }

    private static boolean isOnThisMachine(InetAddress address) {
        try {
            return of(address) == MACHINE || NetworkInterface.getByInetAddress(address) != null;
        } catch (SocketException e) {
            return false;
        }
    }

    private static String host(String endpoint) {
        return endpoint.replaceFirst(":\\d*$", "").replaceAll("^\\[|]$", "");
    }
}
