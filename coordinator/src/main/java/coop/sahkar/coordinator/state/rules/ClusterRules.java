package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.proto.Limits;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** State transitions for coordinator records and the feature level. Pure. */
final class ClusterRules {
    /** The limit on coordinator records; far above any practical Raft group size. */
    static final int MAX_COORDINATORS = 32;

    private ClusterRules() {}

    static RuleResult announce(PoolState state, CoordinatorRecord coordinator) {
        boolean valid =
                !coordinator.id().isEmpty()
                        && coordinator.id().length() <= Limits.MAX_WORKER_ID
                        && coordinator.gateway().length() <= Limits.MAX_ENDPOINT
                        && coordinator.ticketKeyId().length() <= Limits.MAX_WORKER_ID;
        if (!valid) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "a coordinator needs an id and an address");
        }
        if (coordinator.supportedLevel() < state.cluster().level()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "the pool is at feature level %s and coordinator %s knows %s: start a newer release"
                            .formatted(
                                    state.cluster().level(),
                                    coordinator.id(),
                                    coordinator.supportedLevel()));
        }
        SortedMap<String, CoordinatorRecord> all = new TreeMap<>(state.cluster().coordinators());
        all.put(coordinator.id(), coordinator);
        if (all.size() > MAX_COORDINATORS) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "the pool knows %s coordinators already".formatted(MAX_COORDINATORS));
        }
        return RuleResult.accept(
                StateChange.withCluster(
                        state,
                        new Cluster(all, state.cluster().level(), state.cluster().restore())));
    }

    static RuleResult forget(PoolState state, String id) {
        SortedMap<String, CoordinatorRecord> all = new TreeMap<>(state.cluster().coordinators());
        if (all.remove(id) == null) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "no coordinator is called " + id);
        }
        return RuleResult.accept(
                StateChange.withCluster(
                        state,
                        new Cluster(all, state.cluster().level(), state.cluster().restore())));
    }

    static RuleResult raise(PoolState state, int level) {
        Cluster cluster = state.cluster();
        if (level <= cluster.level()) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "the pool is at feature level %s already".formatted(cluster.level()));
        }
        if (level > cluster.commonLevel()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "not every coordinator knows feature level %s".formatted(level));
        }
        PoolState raised =
                StateChange.withCluster(
                        state, new Cluster(cluster.coordinators(), level, cluster.restore()));
        List<Setting> changes = SafeDefaults.changes(state, level);
        return (changes.isEmpty() ? RuleResult.accept(raised) : PolicyRules.apply(raised, changes))
                .then(DashboardRules::onLevelRaised);
    }
}
