package coop.sahkar.base.net;

import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;

/** The area within which an address is usable, from the narrowest to the widest. */
public enum AddressScope {
    /** Loopback addresses, and those that name no single host. */
    MACHINE,
    /** Link-local addresses, which routers do not forward. */
    LINK,
    /** Private networks: RFC 1918, carrier-grade NAT and IPv6 unique local addresses. */
    NETWORK,
    /** All other addresses. */
    INTERNET;

    /** The IPv6 prefixes that an IPv4 address follows: mapped, compatible, NAT64 and 6to4. */
    private static final List<String> IPV4_PREFIXES =
            List.of(
                    "00000000000000000000ffff",
                    "000000000000000000000000",
                    "0064ff9b0000000000000000",
                    "2002");

    /** Resolvers disagree on whether these are octal, hexadecimal or decimal. */
    private static final Pattern AMBIGUOUS_NUMBER =
            Pattern.compile("(?=(.*\\.)?0[0-9x])(0x[0-9a-f]*|[0-9]+)(\\.(0x[0-9a-f]*|[0-9]+))*");

    /** Single labels, and the domains that are reserved for private networks or used by routers. */
    private static final Pattern PRIVATE_NAME =
            Pattern.compile("[^.]+|.*\\.(local|localdomain|lan|home|internal|home\\.arpa)");

    /** True if an address of this scope can be used from the other scope. */
    public boolean covers(AddressScope other) {
        return compareTo(other) >= 0;
    }

    /** Returns the narrower of the two scopes. */
    public AddressScope limitTo(AddressScope limit) {
        return covers(limit) ? limit : this;
    }

    /** Classifies an address by its value alone. */
    public static AddressScope of(InetAddress address) {
        if (address.isLoopbackAddress()
                || address.isAnyLocalAddress()
                || address.isMulticastAddress()) {
            return MACHINE;
        }
        if (address.isLinkLocalAddress()) {
            return LINK;
        }
        String hex = HexFormat.of().formatHex(address.getAddress());
        if (address instanceof Inet4Address) {
            if (hex.startsWith("00") || hex.startsWith("f")) { // 0.0.0.0/8 and 240.0.0.0/4
                return MACHINE;
            }
            // 100.64.0.0/10 and 192.0.0.0/24
            return address.isSiteLocalAddress() || hex.matches("(64[4-7]|c00000).*")
                    ? NETWORK
                    : INTERNET;
        }
        for (String prefix : IPV4_PREFIXES) {
            if (hex.startsWith(prefix)) {
                int ipv4 = HexFormat.fromHexDigits(hex, prefix.length(), prefix.length() + 8);
                return of(InetAddress.ofLiteral(Integer.toUnsignedString(ipv4)));
            }
        }
        // fc00::/7 and 64:ff9b:1::/48
        return address.isSiteLocalAddress() || hex.matches("(f[cd]|0064ff9b0001).*")
                ? NETWORK
                : INTERNET;
    }

    /**
     * Classifies {@code host:port} without a DNS lookup. A host name counts as {@link #INTERNET},
     * unless only a machine or a private network can resolve it.
     */
    public static AddressScope ofEndpoint(String endpoint) {
        String host = host(endpoint).toLowerCase(Locale.ROOT).replaceFirst("\\.$", "");
        if (host.isEmpty()
                || host.equals("localhost")
                || host.endsWith(".localhost")
                || AMBIGUOUS_NUMBER.matcher(host).matches()) {
            return MACHINE;
        }
        try {
            return of(InetAddress.ofLiteral(host.replaceFirst("%.*", "")));
        } catch (IllegalArgumentException e) {
            return PRIVATE_NAME.matcher(host).matches() ? NETWORK : INTERNET;
        }
    }

    /** Returns where a peer is located, given the address from which it connected. */
    public static AddressScope ofPeer(InetAddress origin) {
        return isOnThisMachine(origin) ? MACHINE : of(origin);
    }

    /** Returns the addresses of {@code host:port}; none if it is unknown. May block for DNS. */
    public static List<InetAddress> resolve(String endpoint) {
        try {
            return List.of(InetAddress.getAllByName(host(endpoint)));
        } catch (UnknownHostException e) {
            return List.of();
        }
    }

    /** Removes the endpoints that only this machine can use, unless there are no others. */
    public static List<String> preferShared(List<String> endpoints) {
        List<String> shared = endpoints.stream().filter(e -> ofEndpoint(e) != MACHINE).toList();
        return shared.isEmpty() ? endpoints : shared;
    }

    /** True if the address leads to this machine. */
    public static boolean isOnThisMachine(InetAddress address) {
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
