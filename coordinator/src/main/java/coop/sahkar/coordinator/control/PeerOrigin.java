package coop.sahkar.coordinator.control;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.common.AddressScope;
import java.net.InetAddress;

/**
 * Where a node connected from.
 *
 * @param address the node's address as this coordinator sees it, after any NAT
 * @param scope the node's location relative to this coordinator
 */
record PeerOrigin(InetAddress address, AddressScope scope) {
    static final PeerOrigin LOCAL =
            new PeerOrigin(InetAddress.getLoopbackAddress(), AddressScope.MACHINE);

    /** Returns the origin of the gRPC call that this thread is handling. */
    static PeerOrigin ofCurrentCall() {
        ServiceRequestContext context = ServiceRequestContext.currentOrNull();
        return context == null
                ? LOCAL
                : new PeerOrigin(
                        context.clientAddress(), AddressScope.ofPeer(context.clientAddress()));
    }
}
