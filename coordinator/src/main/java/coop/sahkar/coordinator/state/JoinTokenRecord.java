package coop.sahkar.coordinator.state;

import coop.sahkar.proto.tls.Role;

/**
 * A join token. Only the hash of its secret is stored.
 *
 * @param hash the SHA-256 of the secret, in hexadecimal
 * @param role the role of nodes that join with it
 * @param usesLeft how many more nodes may join
 * @param expiresAtMillis the Unix time at which it expires
 * @param owner the id of the account that joining nodes belong to; empty for none
 */
public record JoinTokenRecord(
        String hash, Role role, int usesLeft, long expiresAtMillis, String owner) {

    public JoinTokenRecord afterUse() {
        return new JoinTokenRecord(hash, role, usesLeft - 1, expiresAtMillis, owner);
    }
}
