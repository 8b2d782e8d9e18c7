package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RaftNode;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Makes this coordinator a voter, or resumes a join that was interrupted. */
public final class GroupJoiner {
    private static final Logger LOG = LoggerFactory.getLogger(GroupJoiner.class);

    /**
     * An attempt is repeated if another membership change came between its check and its request.
     */
    private static final int MAX_ATTEMPTS = 8;

    private final RaftNode node;
    private final RaftMembers raft;
    private final String gateway;
    private final ClusterClient cluster;

    /** The gateway is that of any member. The local Raft server must already be listening. */
    public GroupJoiner(
            RaftNode node, RaftMembers raft, String gateway, Transport transport, Time time) {
        this.node = node;
        this.raft = raft;
        this.gateway = gateway;
        this.cluster = new ClusterClient(gateway, transport, time);
    }

    /**
     * Returns once this coordinator votes, even if the reply to its request is lost.
     *
     * @param beforeRequest runs after the check, before the pool learns this coordinator's address
     * @throws JoinRefusedException if it and a member cannot reach each other
     * @throws CoordinatorException if the request fails
     */
    public void join(Runnable beforeRequest) {
        List<GroupMember> members = members();
        for (int attempt = 1; !includesSelf(members); attempt++) {
            List<String> checked = ids(members);
            LOG.info("checking the Raft connections to and from {}", checked);
            new JoinCheck(raft, node.self(), members, JoinCheck.isRemote(gateway))
                    .run(cluster::restartCommand);
            beforeRequest.run();
            try {
                LOG.info("requesting membership");
                cluster.join(node.self(), checked);
                return;
            } catch (CoordinatorException e) {
                if (raft.hasSelf()) {
                    return;
                }
                members = members();
                if (!includesSelf(members)
                        && (attempt == MAX_ATTEMPTS || ids(members).equals(checked))) {
                    throw e;
                }
            }
        }
    }

    private List<GroupMember> members() {
        GroupReply group = cluster.groupWithRetries();
        if (!group.getGroupId().equals(node.groupId().toString())) {
            throw new CoordinatorException(
                    "this data folder began to join another pool, or this one before its recovery: repeat the command with an empty --data");
        }
        return group.getMembersList();
    }

    private boolean includesSelf(List<GroupMember> members) {
        for (GroupMember member : members) {
            if (member.getId().equals(node.self().id())) {
                node.requireAddress(member.getRaft());
                return true;
            }
        }
        return false;
    }

    private static List<String> ids(List<GroupMember> members) {
        return members.stream().map(GroupMember::getId).toList();
    }
}
