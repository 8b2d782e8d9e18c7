package coop.sahkar.governance;

import java.util.Optional;

/**
 * The stored form of an API key, without the secret.
 *
 * @param id a public identifier that reveals nothing about the secret
 * @param hash the SHA-256 of the key, as 64 hex digits. A slow hash would add nothing, because keys
 *     are random and not chosen by people
 * @param accountId the owning account
 * @param label the owner's name for the key; may be empty
 * @param createdAtMillis Unix time
 * @param revokedAtMillis Unix time of revocation; 0 while the key is active
 * @param role the key's role; empty to inherit the account's, as keys from releases without key
 *     roles do
 */
public record ApiKey(
        String id,
        String hash,
        String accountId,
        String label,
        long createdAtMillis,
        long revokedAtMillis,
        Optional<Role> role) {
    public static final int MAX_LABEL_CHARS = 80;

    /** Creates a key that inherits its account's role. */
    public ApiKey(
            String id,
            String hash,
            String accountId,
            String label,
            long createdAtMillis,
            long revokedAtMillis) {
        this(id, hash, accountId, label, createdAtMillis, revokedAtMillis, Optional.empty());
    }

    /** The key's effective role. */
    public Role roleFor(Account account) {
        return role.orElse(account.role());
    }

    /** Whether the key has not been revoked. */
    public boolean isActive() {
        return revokedAtMillis == 0;
    }

    /** Returns a revoked copy. */
    public ApiKey revoked(long atMillis) {
        return new ApiKey(id, hash, accountId, label, createdAtMillis, atMillis, role);
    }
}
