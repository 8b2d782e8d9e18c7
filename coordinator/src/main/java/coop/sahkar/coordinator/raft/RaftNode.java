package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.util.List;
import java.util.UUID;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * A coordinator's identity in its Raft group. A configuration stored in the log directory takes
 * precedence over the members given here.
 *
 * @param groupId the Raft group id
 * @param self this coordinator
 * @param initialMembers the members that bootstrap a new group, including this one; empty when
 *     joining
 * @param alone whether it is assumed to be the only member and need not wait for others
 */
public record RaftNode(UUID groupId, Address self, List<Address> initialMembers, boolean alone) {
    public static final int DEFAULT_PORT = 7312;

    /**
     * A coordinator's Raft address.
     *
     * @param id the coordinator's id
     * @param host its host
     * @param port its Raft port
     */
    public record Address(String id, String host, int port) {
        /** Returns {@code host:port}. */
        public String endpoint() {
            return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
        }
    }

    public RaftNode {
        initialMembers = List.copyOf(initialMembers);
        if (!initialMembers.isEmpty() && !initialMembers.contains(self)) {
            throw new IllegalArgumentException(
                    "the list of coordinators must include this one, %s at %s"
                            .formatted(self.id(), self.endpoint()));
        }
    }

    /**
     * Checks that this coordinator listens where the other members dial it.
     *
     * @throws LogUnavailableException if it does not
     */
    public void requireAddress(String expected) {
        if (!expected.equals(self.endpoint())) {
            throw new LogUnavailableException(
                    "the other coordinators expect the Raft endpoint of %1$s at %2$s, not at %3$s: start it with --raft-listen %2$s. To move it, run 'sahkar coordinator remove %1$s' and join again with an empty --data"
                            .formatted(self.id(), expected, self.endpoint()));
        }
    }

    RaftPeerId peerId() {
        return RaftPeerId.valueOf(self.id());
    }

    RaftGroupId group() {
        return RaftGroupId.valueOf(groupId);
    }

    RaftGroup initialGroup() {
        return RaftGroup.valueOf(group(), initialMembers.stream().map(RaftNode::peer).toList());
    }

    static RaftPeer peer(Address address) {
        return peer(address.id(), address.endpoint());
    }

    static RaftPeer peer(String id, String endpoint) {
        return RaftPeer.newBuilder().setId(id).setAddress(endpoint).build();
    }
}
