package coop.sahkar.governance;

/**
 * The rules for guests as a group.
 *
 * @param needConsent whether guests' workers serve only the callers who consent
 * @param tokensPerDay the limit on the tokens of all guests together per UTC day; 0 for none
 * @param idleDays the days after which an idle guest's account is deleted; 0 for never
 */
public record GuestPolicy(boolean needConsent, long tokensPerDay, int idleDays) {
    /** The policy of a pool that has never been opened, or was opened by an older release. */
    public static final GuestPolicy NONE = new GuestPolicy(false, 0, 0);

    /** The policy with which a pool is opened. */
    public static final GuestPolicy DEFAULT = new GuestPolicy(true, 100_000_000, 90);

    /** The limits of each guest when a pool is opened. */
    public static final Tier DEFAULT_TIER = new Tier(AccessPolicy.GUEST, 20, 0, 1_000_000, 2, 0);

    static final int MAX_IDLE_DAYS = 3650;

    public GuestPolicy withNeedConsent(boolean value) {
        return new GuestPolicy(value, tokensPerDay, idleDays);
    }

    public GuestPolicy withTokensPerDay(long value) {
        return new GuestPolicy(needConsent, value, idleDays);
    }

    public GuestPolicy withIdleDays(int value) {
        return new GuestPolicy(needConsent, tokensPerDay, value);
    }
}
