package coop.sahkar.coordinator.cluster;

import java.net.InetAddress;
import java.util.Locale;

/** Tells addresses that mean the machine on which they are read. */
final class LoopbackAddresses {
    private LoopbackAddresses() {}

    /**
     * Whether an address is of no use to other machines; nobody is asked for names.
     *
     * @param endpoint {@code host:port}; empty for none
     */
    static boolean is(String endpoint) {
        String host = endpoint.replaceFirst(":\\d*$", "").replaceAll("^\\[|]$", "");
        String name = host.toLowerCase(Locale.ROOT);
        if (name.isEmpty() || name.equals("localhost") || name.endsWith(".localhost")) {
            return true;
        }
        try {
            InetAddress address = InetAddress.ofLiteral(host);
            return address.isLoopbackAddress() || address.isAnyLocalAddress();
        } catch (IllegalArgumentException e) {
            return false; // a name
        }
    }
}
