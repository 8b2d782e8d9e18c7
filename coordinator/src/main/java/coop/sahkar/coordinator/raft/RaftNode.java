package coop.sahkar.coordinator.raft;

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
        return RaftPeer.newBuilder().setId(address.id()).setAddress(address.endpoint()).build();
    }
}
