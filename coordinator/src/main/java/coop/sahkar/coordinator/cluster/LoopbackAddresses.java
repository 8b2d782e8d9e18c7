package coop.sahkar.coordinator.cluster;

import java.net.InetAddress;
import java.util.Locale;

/** Recognizes addresses that refer to the local machine. */
final class LoopbackAddresses {
    private LoopbackAddresses() {}

    /**
     * Returns whether an address is useless to other machines. Does no DNS lookup.
     *
     * @param endpoint {@code host:port}; empty for none
     */
    static boolean isLocalOnly(String endpoint) {
        String host = endpoint.replaceFirst(":\\d*$", "").replaceAll("^\\[|]$", "");
        String name = host.toLowerCase(Locale.ROOT);
        if (name.isEmpty() || name.equals("localhost") || name.endsWith(".localhost")) {
            return true;
        }
        try {
            InetAddress address = InetAddress.ofLiteral(host);
            return address.isLoopbackAddress() || address.isAnyLocalAddress();
        } catch (IllegalArgumentException e) {
            return false; // a host name, not an IP literal
        }
    }
}
