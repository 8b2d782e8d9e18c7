package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.record.SegmentSource;
import java.util.Optional;

/**
 * The log for everything but changes of membership. Below {@link FeatureLevel#BASELINE} it is
 * read-only and never leads, so leader loops stay idle, and no entry is written that an older
 * member would misread. The level never falls, so its users need no check of their own.
 */
public final class BaselineLog implements ReplicatedLog {

    private final ReplicatedLog log;

    public BaselineLog(ReplicatedLog log) {
        this.log = log;
    }

    public static boolean isBelowBaseline(PoolState state) {
        return state.cluster().level() < FeatureLevel.BASELINE;
    }

    /** Says what to do while the pool is below the baseline; empty once it has reached it. */
    public static Optional<String> belowBaseline(PoolState state) {
        if (!isBelowBaseline(state)) {
            return Optional.empty();
        }
        return Optional.of(
                "the pool is at feature level %d and this release needs %d; upgrade the other coordinators, which 'sahkar coordinator status' lists"
                        .formatted(state.cluster().level(), FeatureLevel.BASELINE));
    }

    @Override
    public Optional<Refusal> propose(Command command) {
        Optional<String> problem = belowBaseline(state());
        if (problem.isPresent()) {
            throw new LogUnavailableException(problem.get());
        }
        return log.propose(command);
    }

    @Override
    public boolean isLeader() {
        return log.isLeader() && !isBelowBaseline(state());
    }

    @Override
    public PoolState state() {
        return log.state();
    }

    @Override
    public PoolState latest() {
        return log.latest();
    }

    @Override
    public long ageMillis() {
        return log.ageMillis();
    }

    @Override
    public String leaderId() {
        return log.leaderId();
    }

    @Override
    public SegmentSource segments() {
        return log.segments();
    }

    @Override
    public void onChange(Runnable listener) {
        log.onChange(listener);
    }
}
