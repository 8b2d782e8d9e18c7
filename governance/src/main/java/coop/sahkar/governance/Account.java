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
 */
public record Account(
        String id, String name, Role role, String tier, long createdAtMillis, boolean signedUp) {
    public static final String NAME_REGEX = "[A-Za-z0-9][A-Za-z0-9._@-]{0,63}";

    /** The reserved name of the co-operative's own account. */
    public static final String COMMONS = "commons";

    public Account withRole(Role other) {
        return new Account(id, name, other, tier, createdAtMillis, signedUp);
    }

    /** Creates an account on an operator's request. */
    public Account(String id, String name, Role role, String tier, long createdAtMillis) {
        this(id, name, role, tier, createdAtMillis, false);
    }
}
