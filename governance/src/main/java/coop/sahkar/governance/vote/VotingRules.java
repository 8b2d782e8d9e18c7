package coop.sahkar.governance.vote;

/**
 * The rules for votes. A proposal keeps the rules under which it was opened.
 *
 * @param membersDecide whether only votes can change the policy; otherwise operators can too
 * @param openMinutes the voting period
 * @param quorumPercent the share of members that must vote
 * @param approvalPercent the share of votes in favour that must be exceeded
 */
public record VotingRules(
        boolean membersDecide, int openMinutes, int quorumPercent, int approvalPercent) {
    /** The rules of a new pool: three days, a 20% quorum and a simple majority. */
    public static final VotingRules DEFAULT = new VotingRules(false, 3 * 24 * 60, 20, 50);

    private static final int MAX_OPEN_MINUTES = 60 * 24 * 60;
    private static final int MAX_APPROVAL_PERCENT = 99;

    /**
     * Validates the values.
     *
     * @throws IllegalArgumentException naming the setting that is out of range
     */
    public VotingRules {
        checkRange("open_minutes", openMinutes, 1, MAX_OPEN_MINUTES);
        checkRange("quorum_percent", quorumPercent, 0, 100);
        checkRange("approval_percent", approvalPercent, 50, MAX_APPROVAL_PERCENT);
    }

    private static void checkRange(String name, int value, int min, int max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "votes: %s is %s but must lie between %s and %s"
                            .formatted(name, value, min, max));
        }
    }
}
