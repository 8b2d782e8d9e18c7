package coop.sahkar.governance;

/**
 * An API account.
 *
 * @param id permanent, unlike the name
 * @param name the display name: letters, digits, dot, dash, underscore and at sign
 * @param role the role of the account's keys that have no role of their own
 * @param tier the name of the tier whose limits apply
 * @param createdAtMillis Unix time
 * @param signedUp whether its holder created it by sign-up, which includes the right to add
 *     machines
 * @param suspension why it is suspended; empty if it is not
 */
public record Account(
        String id,
        String name,
        Role role,
        String tier,
        long createdAtMillis,
        boolean signedUp,
        String suspension,
        GuestDetails guest,
        DonorProfile profile) {
    public static final String NAME_REGEX = "[A-Za-z0-9][A-Za-z0-9._@-]{0,63}";

    /** The reserved name of the co-operative's own account. */
    public static final String COMMONS = "commons";

    /** The prefix of generated account ids. */
    public static final String ID_PREFIX = "acct-";

    /** Returns the name under which the ledger and the public record know the account. */
    public String recordName() {
        return guest.pseudonymous() ? id : name;
    }

    public Account withRole(Role other) {
        return new Account(
                id, name, other, tier, createdAtMillis, signedUp, suspension, guest, profile);
    }

    public Account withTier(String other) {
        return new Account(
                id, name, role, other, createdAtMillis, signedUp, suspension, guest, profile);
    }

    public Account withSuspension(String reason) {
        return new Account(id, name, role, tier, createdAtMillis, signedUp, reason, guest, profile);
    }

    public Account withGuest(GuestDetails details) {
        return new Account(
                id, name, role, tier, createdAtMillis, signedUp, suspension, details, profile);
    }

    public Account withProfile(DonorProfile other) {
        return new Account(
                id, name, role, tier, createdAtMillis, signedUp, suspension, guest, other);
    }

    /** Returns the name that anyone may see; empty if there is none, or during a suspension. */
    public String publicName() {
        return suspension.isEmpty() ? profile.publicName() : "";
    }

    /** True if this guest's application for membership is open. */
    public boolean isApplicant(long nowMillis) {
        return role == Role.GUEST && suspension.isEmpty() && profile.isApplying(nowMillis);
    }

    /** Creates an account that is not suspended, and has no guest's details. */
    public Account(
            String id,
            String name,
            Role role,
            String tier,
            long createdAtMillis,
            boolean signedUp) {
        this(
                id,
                name,
                role,
                tier,
                createdAtMillis,
                signedUp,
                "",
                GuestDetails.NONE,
                DonorProfile.NONE);
    }

    /** Creates an account on an operator's request. */
    public Account(String id, String name, Role role, String tier, long createdAtMillis) {
        this(id, name, role, tier, createdAtMillis, false);
    }
}
