package coop.sahkar.coordinator.state;

import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.vote.ProposalRegistry;
import java.util.List;
import java.util.SortedMap;

/** Creates a {@link PoolState} with defaults for the fields that a test does not need. */
public final class PoolStateFixture {
    private PoolStateFixture() {}

    public static PoolState of(
            Policy policy,
            SortedMap<String, WorkerRecord> workers,
            SortedMap<String, ModelRecord> models,
            Placement placement,
            SortedMap<String, TicketKeyRecord> ticketKeys,
            List<AppliedCommand> recent) {
        return new PoolState(
                policy,
                workers,
                models,
                placement,
                ticketKeys,
                AccountRegistry.EMPTY,
                Ledger.EMPTY,
                Cluster.EMPTY,
                Membership.EMPTY,
                ProposalRegistry.EMPTY,
                Governance.EMPTY,
                DashboardState.EMPTY,
                recent);
    }
}
