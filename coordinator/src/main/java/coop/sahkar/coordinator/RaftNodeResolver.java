package coop.sahkar.coordinator;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.raft.RaftNode;
import java.io.IOException;
import java.util.List;

/**
 * Determines a coordinator's Raft address and initial group from its options and data directory.
 */
final class RaftNodeResolver {
    private RaftNodeResolver() {}

    static RaftNode resolve(CoordinatorOptions options, DataDirectory directory) {
        Identity identity = directory.identity();
        boolean alone =
                LastKnownMembership.read(directory.path())
                        .map(LastKnownMembership::alone)
                        .orElse(!identity.joined());
        int port = options.raftPort() > 0 ? options.raftPort() : freePort();
        RaftNode.Address self = new RaftNode.Address(options.id(), options.raftHost(), port);
        List<RaftNode.Address> founders = identity.joined() ? List.of() : List.of(self);
        return new RaftNode(identity.groupId(), self, founders, alone);
    }

    static void checkId(String id) {
        if (!id.matches("[A-Za-z0-9._-]{1,64}")) {
            throw new CoordinatorException(
                    ("a coordinator's id takes 1 to 64 letters, digits, dots, dashes and "
                                    + "underscores, not \"%s\"")
                            .formatted(id));
        }
    }

    /** Picks a Raft port when none is configured. */
    static int freePort() {
        try {
            return FreePort.pick();
        } catch (IOException e) {
            throw new CoordinatorException("no port is free on this machine", e);
        }
    }
}
