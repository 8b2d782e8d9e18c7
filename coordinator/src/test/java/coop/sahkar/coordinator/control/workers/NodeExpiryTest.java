package coop.sahkar.coordinator.control.workers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.AvailabilityHistory;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.rules.MembershipRules;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.proto.tls.Role;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class NodeExpiryTest {
    private static final int HALF = MembershipRules.MAX_NODES / 2;

    private final AvailabilityHistory history =
            new Liveness(() -> PoolState.EMPTY, new LeaseTable(0), () -> 0).availability();

    @Test
    void longAbsentWorkersExpireUntilHalfOfThePlacesAreFree() {
        PoolState state = enrolled(HALF + 2);
        assertThat(NodeExpiry.due(state, history, 0)).isEmpty();
        assertThat(NodeExpiry.due(state, history, NodeExpiry.MAX_ABSENCE_MILLIS - 1)).isEmpty();

        List<RevokeNode> due = NodeExpiry.due(state, history, NodeExpiry.MAX_ABSENCE_MILLIS);

        assertThat(due).extracting(RevokeNode::id).containsExactly("n00001", "n00002");
        PoolState after =
                Transition.apply(state, new LoggedCommand(new CommandId(1, 1), due.getFirst()))
                        .state();
        assertThat(after.members().nodes()).hasSize(HALF + 1);
        assertThat(NodeExpiry.due(enrolled(HALF), history, Long.MAX_VALUE)).isEmpty();
    }

    /** The first node is a coordinator. */
    private static PoolState enrolled(int count) {
        SortedMap<String, NodeRecord> nodes = new TreeMap<>();
        for (int i = 0; i < count; i++) {
            NodeRecord node =
                    new NodeRecord(
                            i == 0 ? Role.COORDINATOR : Role.WORKER,
                            "n%05d".formatted(i),
                            i,
                            new Encoded(new byte[1]),
                            0);
            nodes.put(node.key(), node);
        }
        return new PoolState(
                Policy.DEFAULT,
                new TreeMap<>(),
                new TreeMap<>(),
                Placement.EMPTY,
                new TreeMap<>(),
                AccountRegistry.EMPTY,
                Ledger.EMPTY,
                Cluster.EMPTY,
                new Membership(new TreeMap<>(), nodes, new TreeMap<>(), new TreeMap<>()),
                ProposalRegistry.EMPTY,
                Governance.EMPTY,
                DashboardState.EMPTY,
                List.of());
    }
}
