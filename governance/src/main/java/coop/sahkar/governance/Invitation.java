package coop.sahkar.governance;

/**
 * The stored form of an invitation link, which lets people create accounts.
 *
 * @param id a public identifier that reveals nothing about the link
 * @param hash the SHA-256 of the link's fragment, as 64 hex digits
 * @param createdBy the inviter's account id, {@link #BY_HOST} or {@link #BY_FOUNDING}
 * @param role the role of the accounts that it creates
 * @param usesLeft how many more accounts it may create
 * @param createdAtMillis Unix time
 * @param expiresAtMillis Unix time
 * @param revoked whether it was explicitly revoked
 */
public record Invitation(
        String id,
        String hash,
        String createdBy,
        Role role,
        int usesLeft,
        long createdAtMillis,
        long expiresAtMillis,
        boolean revoked) {
    /** The creator of invitations made with the operator key in a coordinator's data folder. */
    public static final String BY_HOST = "/host";

    /** The creator of the founder's links, which work only while the pool has no operator. */
    public static final String BY_FOUNDING = "/founding";

    /** Whether an invitation works, and if not, why. */
    public enum State {
        OPEN,
        USED,
        REVOKED,
        EXPIRED
    }

    /**
     * Returns the current state. An invitation also counts as revoked while its creator lacks the
     * permission to create it.
     */
    public State state(AccountRegistry registry, long nowMillis) {
        if (usesLeft == 0 || (createdBy.equals(BY_FOUNDING) && registry.hasOperator())) {
            return State.USED;
        }
        if (revoked) {
            return State.REVOKED;
        }
        if (nowMillis >= expiresAtMillis) {
            return State.EXPIRED;
        }
        return creatorMayInvite(registry) ? State.OPEN : State.REVOKED;
    }

    private boolean creatorMayInvite(AccountRegistry registry) {
        Account creator = registry.accounts().get(createdBy);
        if (creator != null && !creator.suspension().isEmpty()) {
            return false;
        }
        return createdBy.equals(BY_HOST)
                || createdBy.equals(BY_FOUNDING)
                || registry.hasActiveKey(createdBy, Role.OPERATOR)
                || (role != Role.OPERATOR
                        && registry.access().membersInvite()
                        && registry.hasActiveKey(createdBy, Role.MEMBER));
    }

    public Invitation afterUse() {
        return new Invitation(
                id, hash, createdBy, role, usesLeft - 1, createdAtMillis, expiresAtMillis, revoked);
    }

    public Invitation asRevoked() {
        return new Invitation(
                id, hash, createdBy, role, usesLeft, createdAtMillis, expiresAtMillis, true);
    }
}
