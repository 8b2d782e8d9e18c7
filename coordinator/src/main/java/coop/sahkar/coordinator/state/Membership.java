package coop.sahkar.coordinator.state;

import coop.sahkar.proto.tls.Role;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The enrolled nodes and the open join tokens. A node is listed from enrollment until revocation,
 * even if its certificate has expired.
 *
 * @param tokens tokens with uses left, by the hexadecimal hash of their secret
 * @param nodes enrolled nodes, by {@link NodeRecord#key()}
 * @param revoked the numbers of revoked enrollments, each with the Unix time in milliseconds by
 *     which all its certificates have expired
 * @param excluded excluded workers, by id
 */
public record Membership(
        SortedMap<String, JoinTokenRecord> tokens,
        SortedMap<String, NodeRecord> nodes,
        SortedMap<Long, Long> revoked,
        SortedMap<String, Exclusion> excluded) {
    public static final Membership EMPTY =
            new Membership(new TreeMap<>(), new TreeMap<>(), new TreeMap<>(), new TreeMap<>());

    public Membership {
        tokens = Collections.unmodifiableSortedMap(new TreeMap<>(tokens));
        nodes = Collections.unmodifiableSortedMap(new TreeMap<>(nodes));
        revoked = Collections.unmodifiableSortedMap(new TreeMap<>(revoked));
        excluded = Collections.unmodifiableSortedMap(new TreeMap<>(excluded));
    }

    /** Returns a copy without the nodes of that role. */
    public Membership without(Role role) {
        SortedMap<String, NodeRecord> others = new TreeMap<>(nodes);
        others.values().removeIf(node -> node.role() == role);
        return new Membership(tokens, others, revoked, excluded);
    }

    /** Returns the nodes that joined with an account's tokens. */
    public List<NodeRecord> ownedBy(String accountId) {
        return nodes.values().stream().filter(node -> node.owner().equals(accountId)).toList();
    }
}
