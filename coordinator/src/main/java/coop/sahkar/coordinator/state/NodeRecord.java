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
 */
public record NodeRecord(Role role, String id, long number, Encoded nodeKey, long joinedAtMillis) {
    /** Returns this node's key in the membership map. */
    public String key() {
        return key(role, id);
    }

    /** Returns the membership map key for a role and id. */
    public static String key(Role role, String id) {
        return role.word() + "/" + id;
    }
}
