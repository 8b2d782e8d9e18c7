package coop.sahkar.coordinator.state.command;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.governance.record.SegmentSource;
import java.util.Optional;

/** The Raft log that all coordinators share; the only way to submit commands. */
public interface ReplicatedLog extends PoolView {
    /**
     * Submits a command to the leader and waits until it is applied. Blocks, so never call it from
     * an event loop. The command is applied at most once, even if it is resent.
     *
     * @return why it was refused; empty if it was accepted, in which case {@link #state()} reflects
     *     it
     * @throws LogUnavailableException if no quorum was reached in time, or immediately if the local
     *     log has failed
     */
    Optional<Refusal> propose(Command command);

    /**
     * Performs a linearizable read: returns a state that includes everything acknowledged before
     * the call, whereas {@link #state()} may be stale. Waits for a quorum, so never call it from an
     * event loop.
     *
     * @throws LogUnavailableException if no quorum was reached in time
     */
    PoolState latest();

    /**
     * Returns how stale {@link #state()} may be: the milliseconds since a quorum last confirmed it.
     */
    long ageMillis();

    /** True if this coordinator believes that it is the leader. */
    boolean isLeader();

    /** Returns the leader's id as known locally; empty during an election. */
    String leaderId();

    /** Returns the record's sealed segments. A log in memory has none, since nothing seals it. */
    default SegmentSource segments() {
        return SegmentSource.NONE;
    }

    /** Adds a listener that is called after every state change. It must not block. */
    void onChange(Runnable listener);
}
