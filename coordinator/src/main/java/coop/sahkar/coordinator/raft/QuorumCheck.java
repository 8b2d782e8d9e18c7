package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.util.Collection;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;

/** Checks that a removal can be committed, and that the remaining members can elect a leader. */
final class QuorumCheck {
    private QuorumCheck() {}

    /**
     * Probes the members.
     *
     * @param next the members without the one called {@code id}
     * @throws LogUnavailableException if the removal would fail or leave no quorum
     */
    static void beforeRemoval(
            RaftProbe probe, String id, List<RaftPeer> current, List<RaftPeer> next) {
        Predicate<List<RaftPeer>> enough =
                peers -> isMajority(peers, current) && isMajority(peers, next);
        List<RaftPeer> live =
                RaftProbe.passing(current, peer -> probe.error(peer).isEmpty(), enough);
        List<RaftPeer> down = current.stream().filter(peer -> !live.contains(peer)).toList();
        if (!isMajority(live, current)) {
            throw new LogUnavailableException(
                    "%s was not removed, because there is no majority without %s; %s"
                            .formatted(id, names(down), LogUnavailableException.QUORUM_ADVICE));
        }
        if (!isMajority(live, next)) {
            throw new LogUnavailableException(
                    "%s was not removed, because that would leave no majority: there is no response from %s. Start %3$s, or first run 'sahkar coordinator remove %3$s'"
                            .formatted(id, names(down), down.getFirst().getId()));
        }
        if (RaftProbe.passing(next, peer -> canLead(probe, peer, next), found -> !found.isEmpty())
                .isEmpty()) {
            throw new LogUnavailableException(
                    "%s was not removed, because the others cannot reach each other: open the Raft ports of %s to each other, and repeat 'sahkar coordinator remove %1$s'"
                            .formatted(id, names(next)));
        }
    }

    private static boolean canLead(RaftProbe probe, RaftPeer candidate, List<RaftPeer> members) {
        Predicate<RaftPeer> connected =
                peer ->
                        probe.error(candidate, peer)
                                .or(() -> probe.error(peer, candidate))
                                .isEmpty();
        Predicate<List<RaftPeer>> enough = peers -> isMajority(peers, members);
        return enough.test(RaftProbe.passing(members, connected, enough));
    }

    static boolean isMajority(Collection<RaftPeer> peers, Collection<RaftPeer> members) {
        return 2 * members.stream().filter(peers::contains).count() > members.size();
    }

    static String names(Collection<RaftPeer> peers) {
        return peers.stream()
                .map(peer -> peer.getId() + " at " + peer.getAddress())
                .sorted()
                .collect(Collectors.joining(", "));
    }
}
