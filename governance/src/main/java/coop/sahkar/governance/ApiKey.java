package coop.sahkar.governance;

import java.util.List;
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
 * @param issuedBy the account that issued this key for another, existing account; empty for the
 *     holder's own keys. Keys created with such a key inherit it
 * @param servedBy the names of the accounts whose workers may serve this key's requests; empty for
 *     any worker
 * @param issuers the other accounts that may know this key: its creator, then the issuers of the
 *     key that the creator used. Unlike {@code issuedBy}, this covers an account's first key
 */
public record ApiKey(
        String id,
        String hash,
        String accountId,
        String label,
        long createdAtMillis,
        long revokedAtMillis,
        Optional<Role> role,
        String issuedBy,
        List<String> servedBy,
        List<String> issuers) {
    public static final int MAX_LABEL_CHARS = 80;

    public static final int MAX_ISSUERS = 16;

    /** The issuer of a first key that predates the public record. */
    public static final String UNKNOWN_ISSUER = "unknown-operator";

    public ApiKey {
        servedBy = List.copyOf(servedBy);
        issuers = List.copyOf(issuers);
    }

    /** Creates a key that inherits its account's role. */
    public ApiKey(
            String id,
            String hash,
            String accountId,
            String label,
            long createdAtMillis,
            long revokedAtMillis) {
        this(
                id,
                hash,
                accountId,
                label,
                createdAtMillis,
                revokedAtMillis,
                Optional.empty(),
                "",
                List.of(),
                List.of());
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
        return new ApiKey(
                id,
                hash,
                accountId,
                label,
                createdAtMillis,
                atMillis,
                role,
                issuedBy,
                servedBy,
                issuers);
    }

    /** Returns a copy with another role. */
    public ApiKey withRole(Role other) {
        return new ApiKey(
                id,
                hash,
                accountId,
                label,
                createdAtMillis,
                revokedAtMillis,
                Optional.of(other),
                issuedBy,
                servedBy,
                issuers);
    }

    public ApiKey withIssuers(List<String> others) {
        return new ApiKey(
                id,
                hash,
                accountId,
                label,
                createdAtMillis,
                revokedAtMillis,
                role,
                issuedBy,
                servedBy,
                others);
    }

    /** The {@link #issuers}, also for a key that predates that field. */
    public List<String> allIssuers() {
        return issuers.isEmpty() && !isOwn() ? List.of(issuedBy) : issuers;
    }

    /** The id of the account that created this key, or the key from which it descends. */
    public String createdBy() {
        return allIssuers().isEmpty() ? accountId : allIssuers().getFirst();
    }

    /**
     * Whether the account's holder obtained this key; only such a key acts for a member in votes.
     */
    public boolean isOwn() {
        return issuedBy.isEmpty();
    }
}
