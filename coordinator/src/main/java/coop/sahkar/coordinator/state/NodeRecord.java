package coop.sahkar.coordinator.state;

import coop.sahkar.proto.tls.Role;

/**
 * An enrolled node.
 *
 * @param role its role
 * @param id its id, unique within the role
 * @param number the enrollment number in its certificates, which identifies its key for revocation
 * @param nodeKey its Ed25519 public key, as X.509 SubjectPublicKeyInfo
 * @param joinedAtMillis Unix time
 * @param owner the id of the account whose join token enrolled it; empty for none
 * @param foreignMicros the credits that had been earned under its id before its key enrolled.
 *     Anyone can choose an id, so its owner cannot claim them
 */
public record NodeRecord(
        Role role,
        String id,
        long number,
        Encoded nodeKey,
        long joinedAtMillis,
        String owner,
        long foreignMicros) {
    /** Creates a node that belongs to no account. */
    public NodeRecord(Role role, String id, long number, Encoded nodeKey, long joinedAtMillis) {
        this(role, id, number, nodeKey, joinedAtMillis, "", 0);
    }

    public NodeRecord withOwner(String accountId) {
        return new NodeRecord(role, id, number, nodeKey, joinedAtMillis, accountId, foreignMicros);
    }

    public NodeRecord withForeignMicros(long micros) {
        return new NodeRecord(role, id, number, nodeKey, joinedAtMillis, owner, micros);
    }

    /** Returns this node's key in the membership map. */
    public String key() {
        return key(role, id);
    }

    /** Returns the membership map key for a role and id. */
    public static String key(Role role, String id) {
        return role.word() + "/" + id;
    }
}
