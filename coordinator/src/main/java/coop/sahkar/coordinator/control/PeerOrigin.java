package coop.sahkar.coordinator.control;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.common.ClientAddresses;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Comparator;
import java.util.List;

/**
 * Where a node connected from.
 *
 * @param address the node's address as this coordinator sees it, after any NAT
 * @param scope the node's location relative to this coordinator
 * @param proxied whether the address is a proxy's, which nodes in different homes may share
 */
public record PeerOrigin(InetAddress address, AddressScope scope, boolean proxied) {
    public static final PeerOrigin LOCAL =
            new PeerOrigin(InetAddress.getLoopbackAddress(), AddressScope.MACHINE, false);

    private static final InetAddress USUAL_LOOPBACK = InetAddress.ofLiteral("127.0.0.1");

    /** Returns the origin of the gRPC call that this thread is handling. May block for DNS. */
    public static PeerOrigin ofCurrentCall() {
        ServiceRequestContext context = ServiceRequestContext.currentOrNull();
        if (context == null) {
            return LOCAL;
        }
        InetAddress address = ClientAddresses.of(context);
        if (ClientAddresses.tunnelSource(context).isPresent()) {
            // A private source is in the tunnel's network, not in this one.
            return new PeerOrigin(
                    address,
                    AddressScope.INTERNET,
                    AddressScope.of(address) != AddressScope.INTERNET);
        }
        String dialed = String.valueOf(context.request().authority());
        return of(
                new PeerOrigin(address, AddressScope.ofPeer(address), false),
                context.config().server().config().clientAddressTrustedProxyFilter().test(address),
                dialed,
                AddressScope.resolve(dialed),
                context.localAddress());
    }

    /**
     * Corrects an origin for a TCP proxy, which forwards no address. A node that did not dial this
     * gateway's own socket may be anywhere in the scope of the address that it did dial. Pure.
     *
     * @param observed the origin according to the connection's source address
     * @param trustedProxy whether the operator has listed that address as a proxy
     * @param dialed the {@code host:port} that the node dialed, from the call's authority
     * @param resolved the addresses of that host
     * @param socket the address at which the gateway accepted the connection
     */
    static PeerOrigin of(
            PeerOrigin observed,
            boolean trustedProxy,
            String dialed,
            List<InetAddress> resolved,
            InetSocketAddress socket) {
        InetAddress address = observed.address;
        // Only a proxy binds another loopback address, as the recipe in docs/proxy.md does.
        boolean boundLoopback =
                address instanceof Inet4Address
                        && address.isLoopbackAddress()
                        && !address.equals(USUAL_LOOPBACK)
                        && !address.equals(socket.getAddress());
        if (boundLoopback || (trustedProxy && observed.scope != AddressScope.MACHINE)) {
            return new PeerOrigin(address, AddressScope.INTERNET, true);
        }
        boolean direct =
                resolved.contains(socket.getAddress()) && dialed.endsWith(":" + socket.getPort());
        if (direct || AddressScope.ofEndpoint(dialed) == AddressScope.MACHINE) {
            return observed;
        }
        AddressScope area =
                resolved.stream()
                        .map(AddressScope::of)
                        .filter(scope -> scope != AddressScope.MACHINE)
                        .min(Comparator.naturalOrder())
                        .orElse(
                                dialed.endsWith(":" + socket.getPort())
                                        ? observed.scope
                                        : AddressScope.NETWORK);
        return observed.scope.covers(area)
                ? new PeerOrigin(address, observed.scope, resolved.contains(address))
                : new PeerOrigin(address, area, true);
    }

    /** True if both nodes are on one machine or behind one router, as far as addresses tell. */
    public boolean sharesAddressWith(PeerOrigin other) {
        return !proxied && !other.proxied && address.equals(other.address);
    }
}
