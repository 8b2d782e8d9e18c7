package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.GuestRules;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Closes proposals as soon as their outcome is final, keeps the public record up to date, and
 * expires idle guests, while this coordinator is the leader.
 */
public final class VoteLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(VoteLoop.class);

    private final ReplicatedLog log;
    private final LongSupplier unixMillis;
    private final LeaderLoop loop;
    private long checkedHour;

    /**
     * Creates the loop without starting it.
     *
     * @param unixMillis the clock for voting deadlines
     */
    public VoteLoop(ReplicatedLog log, LongSupplier unixMillis, Time time) {
        this.log = log;
        this.unixMillis = unixMillis;
        this.loop = new LeaderLoop(log, "votes", this::tick, time);
    }

    public void start() {
        loop.start();
    }

    private void tick() {
        PoolState state = log.state();
        long now = unixMillis.getAsLong();
        for (Proposal proposal : state.assembly().openProposals()) {
            VoteRules.result(state, proposal, now)
                    .ifPresent(result -> {
                        var _ = log.propose(new CloseProposal(proposal.id(), now));
                        LOG.info("the vote on {} is over: {}", proposal.id(), result);
                    });
        }
        long hour = TimeUnit.MILLISECONDS.toHours(now);
        if (hour != checkedHour) {
            if (GuestRules.isDue(state, now)) {
                var _ = log.propose(new Command.ExpireGuests(now));
            }
            checkedHour = hour;
        }
        if (RecordRules.isDue(state, now)) {
            var _ = log.propose(new Command.AdvanceRecord(now));
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
