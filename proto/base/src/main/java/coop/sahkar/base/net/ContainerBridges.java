package coop.sahkar.base.net;

import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InterfaceAddress;
import java.net.NetworkInterface;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The bridges through which containers on this Linux machine reach it. */
public final class ContainerBridges {
    /** What a container calls its host, with Docker and with Podman. */
    public static final List<String> HOST_NAMES =
            List.of("host.docker.internal", "host.containers.internal");

    private static final Logger LOG = LoggerFactory.getLogger(ContainerBridges.class);

    /** The default bridges, and those of Docker's and Podman's further networks. */
    private static final String BRIDGE = "(docker|podman|cni-podman)[0-9]+|br-[0-9a-f]{12}";

    private ContainerBridges() {}

    /** Returns this machine's IPv4 addresses on those bridges. */
    public static List<InetAddress> addresses() {
        return networks().stream().map(InterfaceAddress::getAddress).toList();
    }

    /** True if an address belongs to the network of one of those bridges. */
    public static boolean contain(InetAddress peer) {
        return peer instanceof Inet4Address
                && networks().stream()
                        .anyMatch(network ->
                                Integer.numberOfLeadingZeros(
                                                bits(peer) ^ bits(network.getAddress()))
                                        >= network.getNetworkPrefixLength());
    }

    private static int bits(InetAddress address) {
        return ByteBuffer.wrap(address.getAddress()).getInt();
    }

    private static List<InterfaceAddress> networks() {
        try {
            return NetworkInterface.networkInterfaces()
                    .filter(network -> network.getName().matches(BRIDGE))
                    .flatMap(network -> network.getInterfaceAddresses().stream())
                    .filter(network -> network.getAddress() instanceof Inet4Address)
                    .toList();
        } catch (SocketException e) {
            LOG.debug("the network interfaces cannot be listed", e);
            return List.of();
        }
    }
}
