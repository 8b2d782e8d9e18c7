package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.util.Arrays;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Defines which peers a TLS connection accepts.
 *
 * @param roles the allowed roles
 * @param id the required node id; empty for any
 */
@Internal
public record PeerRule(Set<Role> roles, String id) {
    /** Any coordinator. */
    public static final PeerRule COORDINATOR = any(Role.COORDINATOR);

    /** Any worker. */
    public static final PeerRule WORKER = any(Role.WORKER);

    /** Any node of the co-operative. */
    public static final PeerRule MEMBER = any(Role.values());

    public PeerRule {
        roles = Set.copyOf(roles);
    }

    /** Any node with one of these roles. */
    public static PeerRule any(Role... roles) {
        // An EnumSet would reflect on Role, which needs protobuf; applications may have none.
        return new PeerRule(Set.copyOf(Arrays.asList(roles)), "");
    }

    /** Only the worker with this id. */
    public static PeerRule worker(String id) {
        return new PeerRule(Set.of(Role.WORKER), id);
    }

    /** Whether the rule accepts the node. */
    public boolean allows(NodeName name) {
        return roles.contains(name.role()) && (id.isEmpty() || id.equals(name.id()));
    }

    /** The allowed roles and id, for messages. */
    @Override
    public String toString() {
        String roleNames =
                roles.stream().map(Role::word).sorted().collect(Collectors.joining(" or "));
        return id.isEmpty() ? roleNames : roleNames + " " + id;
    }
}
