package coop.sahkar.coordinator.state;

import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.vote.ProposalRegistry;
import java.util.Collection;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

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

    /** Returns a copy in which guests own these workers, and serve only the callers who consent. */
    public static PoolState withGuests(PoolState state, Collection<String> workerIds) {
        SortedMap<String, NodeRecord> nodes = new TreeMap<>();
        for (String id : workerIds) {
            NodeRecord node =
                    new NodeRecord(
                                    coop.sahkar.proto.tls.Role.WORKER,
                                    id,
                                    1,
                                    new Encoded(new byte[1]),
                                    0)
                            .withOwner("owner-of-" + id);
            nodes.put(node.key(), node);
        }
        return new PoolState(
                state.policy(),
                state.workers(),
                state.models(),
                state.placement(),
                state.ticketKeys(),
                AccountRegistry.EMPTY.with(AccessPolicy.OPEN),
                Ledger.EMPTY,
                Cluster.EMPTY,
                new Membership(new TreeMap<>(), nodes, new TreeMap<>(), new TreeMap<>()),
                ProposalRegistry.EMPTY,
                Governance.EMPTY,
                DashboardState.EMPTY,
                state.recent());
    }
}
