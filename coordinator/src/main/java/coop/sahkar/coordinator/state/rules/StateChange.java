package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.AppliedCommand;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.vote.ProposalRegistry;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Consumer;

/** Copies a {@link PoolState} with one component replaced. */
final class StateChange {
    private StateChange() {}

    static PoolState withPolicy(PoolState s, Policy policy) {
        return with(s, builder -> builder.policy = policy);
    }

    static PoolState withWorkers(PoolState s, SortedMap<String, WorkerRecord> workers) {
        return with(s, builder -> builder.workers = workers);
    }

    static PoolState withModels(PoolState s, SortedMap<String, ModelRecord> models) {
        return with(s, builder -> builder.models = models);
    }

    static PoolState withPlacement(PoolState s, Placement placement) {
        return with(s, builder -> builder.placement = placement);
    }

    static PoolState withTicketKeys(PoolState s, SortedMap<String, TicketKeyRecord> ticketKeys) {
        return with(s, builder -> builder.ticketKeys = ticketKeys);
    }

    static PoolState withAccounts(PoolState s, AccountRegistry accounts) {
        return with(s, builder -> builder.accounts = accounts);
    }

    static PoolState withLedger(PoolState s, Ledger ledger) {
        return with(s, builder -> builder.ledger = ledger);
    }

    static PoolState withCluster(PoolState s, Cluster cluster) {
        return with(s, builder -> builder.cluster = cluster);
    }

    static PoolState withMembers(PoolState s, Membership members) {
        return with(s, builder -> builder.members = members);
    }

    static PoolState withAssembly(PoolState s, ProposalRegistry assembly) {
        return with(s, builder -> builder.assembly = assembly);
    }

    static PoolState withGovernance(PoolState s, Governance governance) {
        return with(s, builder -> builder.governance = governance);
    }

    static PoolState withDashboard(PoolState s, DashboardState dashboard) {
        return with(s, builder -> builder.dashboard = dashboard);
    }

    static PoolState withRecent(PoolState s, List<AppliedCommand> recent) {
        return with(s, builder -> builder.recent = recent);
    }

    private static PoolState with(PoolState s, Consumer<Builder> change) {
        Builder builder = new Builder(s);
        change.accept(builder);
        return builder.build();
    }

    /** A mutable copy of a state's components. */
    private static final class Builder {
        private Policy policy;
        private SortedMap<String, WorkerRecord> workers;
        private SortedMap<String, ModelRecord> models;
        private Placement placement;
        private SortedMap<String, TicketKeyRecord> ticketKeys;
        private AccountRegistry accounts;
        private Ledger ledger;
        private Cluster cluster;
        private Membership members;
        private ProposalRegistry assembly;
        private Governance governance;
        private DashboardState dashboard;
        private List<AppliedCommand> recent;

        Builder(PoolState s) {
            policy = s.policy();
            workers = s.workers();
            models = s.models();
            placement = s.placement();
            ticketKeys = s.ticketKeys();
            accounts = s.accounts();
            ledger = s.ledger();
            cluster = s.cluster();
            members = s.members();
            assembly = s.assembly();
            governance = s.governance();
            dashboard = s.dashboard();
            recent = s.recent();
        }

        PoolState build() {
            return new PoolState(
                    policy,
                    workers,
                    models,
                    placement,
                    ticketKeys,
                    accounts,
                    ledger,
                    cluster,
                    members,
                    assembly,
                    governance,
                    dashboard,
                    recent);
        }
    }
}
