package coop.sahkar.coordinator;

import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A single-node, in-memory log whose leader the test sets. */
public final class FakeLog implements ReplicatedLog {
    public volatile String leader = "c1";
    public volatile long ageMillis;

    /** If set, local reads return this state, as on a lagging follower. */
    public volatile @Nullable PoolState staleState;

    /** Lets a test put another request before a proposal. */
    public volatile Runnable beforeProposal = () -> {};

    private volatile PoolState state = PoolState.EMPTY;
    private long lastId;

    /** Raises the feature level as if every coordinator supported the highest one. */
    public void raiseFeatureLevel() {
        propose(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        propose(new Command.RaiseLevel(FeatureLevel.SUPPORTED));
    }

    public synchronized void setState(PoolState next) {
        state = next;
    }

    /** Returns to the empty state. */
    public synchronized void reset() {
        state = PoolState.EMPTY;
    }

    @Override
    public synchronized Optional<Refusal> propose(Command command) {
        beforeProposal.run();
        Outcome outcome =
                Transition.apply(
                        state, new LoggedCommand(new CommandId(0, ++lastId), command, lastId));
        state = outcome.state();
        return Optional.ofNullable(outcome.refusal());
    }

    @Override
    public PoolState latest() {
        return state;
    }

    @Override
    public long ageMillis() {
        return ageMillis;
    }

    @Override
    public boolean isLeader() {
        return leader.equals("c1");
    }

    @Override
    public String leaderId() {
        return leader;
    }

    @Override
    public void onChange(Runnable listener) {}

    @Override
    public PoolState state() {
        return Objects.requireNonNullElse(staleState, state);
    }
}
