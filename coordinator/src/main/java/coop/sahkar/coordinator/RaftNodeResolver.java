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
        LastKnownMembership lastKnown =
                LastKnownMembership.read(directory.path())
                        .orElse(new LastKnownMembership("", !identity.joined()));
        int port = options.raftPort() > 0 ? options.raftPort() : freePort();
        RaftNode.Address self = new RaftNode.Address(options.id(), options.raftHost(), port);
        if (!lastKnown.alone()
                && !lastKnown.raftEndpoint().isEmpty()
                && !lastKnown.raftEndpoint().equals(self.endpoint())) {
            throw new CoordinatorException(
                    "the other coordinators expect the Raft endpoint of %s at %s, not at %s: start it with --raft-listen %s, or remove it and join again"
                            .formatted(
                                    options.id(),
                                    lastKnown.raftEndpoint(),
                                    self.endpoint(),
                                    lastKnown.raftEndpoint()));
        }
        List<RaftNode.Address> founders = identity.joined() ? List.of() : List.of(self);
        return new RaftNode(identity.groupId(), self, founders, lastKnown.alone());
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
