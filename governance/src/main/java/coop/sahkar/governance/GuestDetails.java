package coop.sahkar.governance;

/**
 * What the pool knows about an account that signed up as a guest.
 *
 * @param pseudonymous whether the ledger and the public record use its id, so that its name can be
 *     erased
 * @param invitationId the invitation that created it, also for a member; empty for none
 * @param networkHash a keyed hash of the network from which it signed up; empty if unknown
 * @param recoveryHash the SHA-256 of its recovery code; empty if it has none
 * @param activeDay when it last used the pool or lent a machine, in days since 1970; 0 if unknown
 */
public record GuestDetails(
        boolean pseudonymous,
        String invitationId,
        String networkHash,
        String recoveryHash,
        long activeDay) {
    public static final GuestDetails NONE = invitedBy("");

    /** Returns the details of a member. */
    public static GuestDetails invitedBy(String invitationId) {
        return new GuestDetails(false, invitationId, "", "", 0);
    }

    public GuestDetails withRecoveryHash(String hash) {
        return new GuestDetails(pseudonymous, invitationId, networkHash, hash, activeDay);
    }

    public GuestDetails withActiveDay(long day) {
        return new GuestDetails(pseudonymous, invitationId, networkHash, recoveryHash, day);
    }
}
