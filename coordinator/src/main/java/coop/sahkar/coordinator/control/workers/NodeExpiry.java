package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.liveness.AvailabilityHistory;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.MembershipRules;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Role;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Frees the enrolments of departed workers once half of all places are taken. A smaller pool keeps
 * them, so that a friend's PC can return after any time.
 */
public final class NodeExpiry {
    /** Longer than a certificate's lifetime, so the revocation need not be kept. */
    static final long MAX_ABSENCE_MILLIS = 90 * 24 * 60 * 60_000L;

    private static final int MAX_PER_ROUND = 64;
    private static final int SCANS_PER_ROUND = 60;
    private static final Logger LOG = LoggerFactory.getLogger(NodeExpiry.class);

    private NodeExpiry() {}

    /** Returns a loop that is not started. */
    public static LeaderLoop loop(ReplicatedLog log, Liveness liveness, Time time) {
        Runnable expire =
                () -> {
                    for (RevokeNode node :
                            due(log.state(), liveness.availability(), time.unixMillis())) {
                        if (log.propose(node).isEmpty()) {
                            LOG.info(
                                    "the enrolment of the departed worker {} has expired",
                                    node.id());
                        }
                    }
                };
        return new LeaderLoop(
                log, "sahkar-expiry", new PacedScan(liveness, SCANS_PER_ROUND, expire), time);
    }

    /** An excluded machine stays, since its account's other machines inherit the exclusion. */
    static List<RevokeNode> due(PoolState state, AvailabilityHistory history, long unixMillis) {
        Membership members = state.members();
        return members.nodes().values().stream()
                .filter(node -> node.role() == Role.WORKER)
                .map(NodeRecord::id)
                .filter(id ->
                        !state.workers().containsKey(id)
                                && !members.excluded().containsKey(id)
                                && history.absentMillis(id, unixMillis) >= MAX_ABSENCE_MILLIS)
                .limit(
                        Math.clamp(
                                members.nodes().size() - MembershipRules.MAX_NODES / 2,
                                0,
                                MAX_PER_ROUND))
                .map(id -> new RevokeNode(Role.WORKER, id, unixMillis, unixMillis))
                .toList();
    }
}
