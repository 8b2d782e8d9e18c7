package coop.sahkar.governance.vote;

/**
 * The rules for votes. A proposal keeps the rules under which it was opened.
 *
 * @param membersDecide whether only votes change the policy, the models, the members and the
 *     operators; otherwise operators can too
 * @param openMinutes the voting period
 * @param quorumPercent the share of members that must vote
 * @param approvalPercent the share of votes in favour that must be exceeded
 * @param quorumScale the quorum is also at least this multiple of the square root of the number of
 *     members, or a majority of them if that is less
 */
public record VotingRules(
        boolean membersDecide,
        int openMinutes,
        int quorumPercent,
        int approvalPercent,
        int quorumScale) {

    /**
     * The rules of pools that predate the public record: three days, a 20% quorum and a simple
     * majority.
     */
    public static final VotingRules DEFAULT = new VotingRules(false, 3 * 24 * 60, 20, 50);

    /** The rules of a new pool, whose quorum is 3 of 5 members, 20 of 100, and 250 of 5,000. */
    public static final VotingRules NEW_POOL = new VotingRules(false, 3 * 24 * 60, 5, 50, 2);

    private static final int MAX_OPEN_MINUTES = 60 * 24 * 60;
    private static final int MAX_APPROVAL_PERCENT = 99;
    private static final int MAX_QUORUM_SCALE = 100;

    /**
     * Validates the values.
     *
     * @throws IllegalArgumentException naming the setting that is out of range
     */
    public VotingRules {
        checkRange("open_minutes", openMinutes, 1, MAX_OPEN_MINUTES);
        checkRange("quorum_percent", quorumPercent, 0, 100);
        checkRange("approval_percent", approvalPercent, 50, MAX_APPROVAL_PERCENT);
        checkRange("quorum_scale", quorumScale, 0, MAX_QUORUM_SCALE);
    }

    /** Creates rules whose quorum is only a share of the members. */
    public VotingRules(
            boolean membersDecide, int openMinutes, int quorumPercent, int approvalPercent) {
        this(membersDecide, openMinutes, quorumPercent, approvalPercent, 0);
    }

    /** The number of votes needed for a quorum. */
    public int votesNeeded(int members) {
        int scaled = (int) Math.ceil(Math.sqrt((double) quorumScale * quorumScale * members));
        int share = Math.ceilDiv(quorumPercent * members, 100);
        return Math.max(1, Math.max(share, Math.min(scaled, members / 2 + 1)));
    }

    private static void checkRange(String name, int value, int min, int max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "votes: %s is %s but must lie between %s and %s"
                            .formatted(name, value, min, max));
        }
    }
}
