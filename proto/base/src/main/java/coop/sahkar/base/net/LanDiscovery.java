package coop.sahkar.base.net;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import javax.jmdns.JmDNS;
import javax.jmdns.ServiceInfo;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Announces a home pool on its network, and finds it there after its address has changed, with
 * multicast DNS. An answer proves nothing: the pool's certificate does. A query names only the
 * service type, so it does not reveal which pool a machine belongs to.
 */
public final class LanDiscovery {
    private static final Logger LOG = LoggerFactory.getLogger(LanDiscovery.class);
    private static final String TYPE = "_sahkar._tcp.local.";
    private static final String PIN = "pin";
    private static final long QUERY_MILLIS = 3_000;
    private static final int MAX_NETWORKS = 3;

    /** Bridges of containers and virtual machines, which other machines cannot reach. */
    private static final String VIRTUAL_INTERFACE =
            "(docker|br-|virbr|vboxnet|vmnet|lxcbr|lxdbr|podman|cni).*";

    /**
     * Windows gives VPN adapters generic names, and only their descriptions tell them from a LAN's.
     */
    private static final String VPN_ADAPTER =
            "(?i).*\\b(vpn|tunnel|tap-\\w+|wintun|wireguard|tailscale|zerotier|nordlynx|openvpn|anyconnect|pangp|fortinet)\\b.*";

    private LanDiscovery() {}

    static boolean describesVpn(String displayName) {
        return displayName.matches(VPN_ADAPTER);
    }

    /** Returns this machine's IPv4 addresses in its networks, the default route's first. */
    public static List<InetAddress> lanAddresses() {
        InetAddress preferred = defaultRouteSource().orElse(null);
        return addresses(false).stream()
                .filter(Inet4Address.class::isInstance)
                .sorted(Comparator.comparing(address -> !address.equals(preferred)))
                .toList();
    }

    /**
     * Returns all addresses at which other machines may reach this one, also in VPNs; IPv4 first.
     */
    public static List<InetAddress> allAddresses() {
        return addresses(true).stream()
                .sorted(Comparator.comparing(address -> !(address instanceof Inet4Address)))
                .toList();
    }

    private static List<InetAddress> addresses(boolean withVpns) {
        List<InetAddress> addresses = new ArrayList<>();
        try {
            for (NetworkInterface network : NetworkInterface.networkInterfaces().toList()) {
                boolean vpn =
                        network.isPointToPoint()
                                || describesVpn(String.valueOf(network.getDisplayName()));
                if (network.isUp()
                        && (withVpns || !vpn)
                        && !network.getName().matches(VIRTUAL_INTERFACE)) {
                    network.inetAddresses()
                            .filter(address ->
                                    AddressScope.of(address).covers(AddressScope.NETWORK)
                                            && (address instanceof Inet4Address
                                                    || !address.isLinkLocalAddress()))
                            .forEach(addresses::add);
                }
            }
        } catch (SocketException e) {
            LOG.debug("the network interfaces cannot be listed", e);
        }
        return addresses;
    }

    private static Optional<InetAddress> defaultRouteSource() {
        try (DatagramSocket probe = new DatagramSocket()) {
            probe.connect(new InetSocketAddress("192.0.2.1", 9)); // sends no packet
            return Optional.of(probe.getLocalAddress());
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    /**
     * Announces a pool until the result is closed.
     *
     * @param pin identifies the pool's CA certificate
     */
    public static AutoCloseable announce(String pin, InetAddress address, int port)
            throws IOException {
        JmDNS dns = open(address);
        dns.registerService(ServiceInfo.create(TYPE, dns.getName(), port, 0, 0, Map.of(PIN, pin)));
        return () -> closeInBackground(dns);
    }

    /**
     * Returns the {@code host:port} at which the pool with this pin is announced. Takes a few
     * seconds.
     */
    public static Optional<String> find(String pin) {
        return lanAddresses().stream()
                .limit(MAX_NETWORKS)
                .flatMap(own -> find(pin, own).stream())
                .findFirst();
    }

    private static Optional<String> find(String pin, InetAddress own) {
        try {
            JmDNS dns = open(own);
            ServiceInfo[] found = dns.list(TYPE, QUERY_MILLIS);
            closeInBackground(dns);
            return Stream.of(found)
                    .filter(service -> pin.equals(service.getPropertyString(PIN)))
                    .flatMap(service ->
                            Stream.of(service.getInet4Addresses())
                                    .filter(address ->
                                            AddressScope.of(address) != AddressScope.MACHINE)
                                    .map(address ->
                                            address.getHostAddress() + ":" + service.getPort()))
                    .findFirst();
        } catch (IOException e) {
            LOG.debug("multicast DNS is not available", e);
            return Optional.empty();
        }
    }

    /** Uses a host name of its own, so that it never competes with the system's responder. */
    private static JmDNS open(InetAddress address) throws IOException {
        return JmDNS.create(address, "sahkar-" + UUID.randomUUID().toString().substring(0, 8));
    }

    /** Closing sends goodbyes for several seconds. */
    private static void closeInBackground(JmDNS dns) {
        Thread.ofPlatform()
                .daemon()
                .name("mdns-close")
                .start(() -> {
                    try {
                        dns.close();
                    } catch (IOException e) {
                        LOG.debug("multicast DNS did not close", e);
                    }
                });
    }
}
