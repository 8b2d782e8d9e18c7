package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.v1.NodeRole;
import java.util.Locale;
import java.util.Optional;

/** A node's role in the co-operative. */
@Internal
public enum Role {
    /** Plans placements, keeps the replicated log and calls heads. */
    COORDINATOR(1),
    /** Serves layers on a donor's machine. */
    WORKER(2),
    /** Publishes models. */
    CLIENT(3);

    private final int number;

    Role(int number) {
        this.number = number;
    }

    /** The role's number in the replicated log and on the wire. */
    public int number() {
        return number;
    }

    /** The lower-case name used in certificates. */
    public String word() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** The role with this number; empty if there is none. */
    public static Optional<Role> of(int number) {
        for (Role role : values()) {
            if (role.number == number) {
                return Optional.of(role);
            }
        }
        return Optional.empty();
    }

    static Optional<Role> fromLabel(String label) {
        for (Role role : values()) {
            if (role.word().equals(label)) {
                return Optional.of(role);
            }
        }
        return Optional.empty();
    }

    /** Converts to the wire enum. */
    public NodeRole toWire() {
        return switch (this) {
            case COORDINATOR -> NodeRole.NODE_ROLE_COORDINATOR;
            case WORKER -> NodeRole.NODE_ROLE_WORKER;
            case CLIENT -> NodeRole.NODE_ROLE_CLIENT;
        };
    }

    /**
     * Converts from the wire enum.
     *
     * @throws IllegalArgumentException if the role is unspecified or unknown
     */
    public static Role fromWire(NodeRole wire) {
        return switch (wire) {
            case NODE_ROLE_COORDINATOR -> COORDINATOR;
            case NODE_ROLE_WORKER -> WORKER;
            case NODE_ROLE_CLIENT -> CLIENT;
            case NODE_ROLE_UNSPECIFIED, UNRECOGNIZED ->
                    throw new IllegalArgumentException("a node is a coordinator, worker or client");
        };
    }
}
