package coop.sahkar.coordinator.raft;

import java.io.Closeable;
import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.Optional;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerRpcWithProxy;
import org.apache.ratis.util.PeerProxyMap;

/**
 * Keeps the addresses that the Raft server dials up to date. Ratis keeps the first address that it
 * learns for an id. That one is wrong if the log begins with an address that a sole member has left
 * since, or if a coordinator joins again from elsewhere. Ratis has no API to replace an address, so
 * this class uses reflection. Thread-safe.
 */
final class PeerAddresses {
    private final RaftNode node;
    private final RaftServer server;

    PeerAddresses(RaftNode node, RaftServer server) {
        this.node = node;
        this.server = server;
    }

    /** Adopts the addresses in the current configuration. */
    synchronized void refresh() throws IOException {
        for (RaftPeer peer : server.getDivision(node.group()).getRaftConf().getCurrentPeers()) {
            set(peer);
        }
    }

    /** Adopts the address at which a coordinator has responded, unless it is a member. */
    synchronized void onReached(RaftPeer peer) throws IOException {
        if (server.getDivision(node.group()).getRaftConf().getPeer(peer.getId()) == null) {
            set(peer);
        }
    }

    private void set(RaftPeer peer) throws IOException {
        PeerProxyMap<?> proxies =
                ((RaftServerRpcWithProxy<?, ?>) server.getServerRpc()).getProxies();
        Map<?, ?> entries = (Map<?, ?>) field(proxies, "peers");
        Object entry = entries.get(peer.getId());
        if (entry != null
                && !((RaftPeer) field(entry, "peer")).getAddress().equals(peer.getAddress())) {
            entries.remove(peer.getId());
            proxies.addRaftPeers(peer);
            closeConnection(entry);
        }
    }

    private static void closeConnection(Object entry) throws IOException {
        try {
            Method detach = entry.getClass().getDeclaredMethod("setNullProxyAndClose");
            detach.setAccessible(true);
            if (((Optional<?>) detach.invoke(entry)).orElse(null) instanceof Closeable connection) {
                connection.close();
            }
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("this release of Ratis cannot close a peer's connection", e);
        }
    }

    private static Object field(Object owner, String name) {
        try {
            Field field = owner.getClass().getDeclaredField(name);
            field.setAccessible(true);
            return field.get(owner);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("this release of Ratis lacks the field " + name, e);
        }
    }
}
