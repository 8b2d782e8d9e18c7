package coop.sahkar.worker.ring;

import coop.sahkar.proto.Limits;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.util.List;
import java.util.Optional;

/** This machine's addresses, and the check that a peer's claimed address is on the same network. */
final class LanAddresses {
    private LanAddresses() {}

    /** Returns the addresses of this machine that others in its network can use. */
    static List<String> own() {
        return interfaces().stream()
                .map(InterfaceAddress::getAddress)
                .map(address -> address.getHostAddress().replaceFirst("%.*", ""))
                .limit(Limits.MAX_LAN_ADDRESSES)
                .toList();
    }

    /** Returns those of a peer's addresses that no router separates from this machine. */
    static List<InetAddress> onLink(List<String> claimed) {
        List<InterfaceAddress> own = interfaces();
        return claimed.stream()
                .limit(Limits.MAX_LAN_ADDRESSES)
                .flatMap(text -> parse(text).stream())
                .filter(address -> own.stream().anyMatch(network -> contains(network, address)))
                .toList();
    }

    /** Parses an IP address; a host name, which would need a lookup, is empty too. */
    static Optional<InetAddress> parse(String text) {
        try {
            return Optional.of(InetAddress.ofLiteral(text));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    private static boolean contains(InterfaceAddress network, InetAddress address) {
        byte[] own = network.getAddress().getAddress();
        byte[] other = address.getAddress();
        int hostBits = own.length * Byte.SIZE - network.getNetworkPrefixLength();
        return own.length == other.length
                && new BigInteger(1, own).xor(new BigInteger(1, other)).bitLength() <= hostBits;
    }

    private static List<InterfaceAddress> interfaces() {
        try {
            return NetworkInterface.networkInterfaces()
                    .flatMap(network -> network.getInterfaceAddresses().stream())
                    .filter(own ->
                            !own.getAddress().isLoopbackAddress()
                                    && !own.getAddress().isLinkLocalAddress())
                    .toList();
        } catch (SocketException e) {
            return List.of();
        }
    }
}
