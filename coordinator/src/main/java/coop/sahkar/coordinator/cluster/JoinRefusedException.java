package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.state.command.LogUnavailableException;

/** A join that changed nothing, and can be repeated once the message's advice is followed. */
public final class JoinRefusedException extends LogUnavailableException {
    private static final long serialVersionUID = 1;

    private final boolean needsRoutableAddress;

    JoinRefusedException(String reason, boolean needsRoutableAddress) {
        super("This coordinator has not joined, and the pool is unchanged: " + reason);
        this.needsRoutableAddress = needsRoutableAddress;
    }

    /** True if the joining coordinator's Raft address is unusable from the pool's machines. */
    public boolean needsRoutableAddress() {
        return needsRoutableAddress;
    }
}
