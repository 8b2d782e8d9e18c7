package coop.sahkar.governance.vote;

import java.time.Duration;

/**
 * The voting rules for approving a key replacement. They are not settings, so no operator can
 * weaken them.
 *
 * <p>While operators decide, they can add voters at will, and so reach any quorum below 100%. One
 * ballot against therefore outweighs 99 in favour, and recent members either have no vote or must
 * all agree.
 */
public final class KeyApproval {
    /** The age at which an account counts as established. */
    public static final Duration MIN_MEMBERSHIP = Duration.ofDays(30);

    /** Applies while the members decide, since they admit every voter. */
    public static final VotingRules MAJORITY = VotingRules.NEW_POOL;

    /** Applies to the established members, while operators decide. */
    public static final VotingRules NO_OBJECTION = strictRules(MAJORITY.quorumPercent());

    /** Applies while operators decide and no member is established. */
    public static final VotingRules UNANIMITY = strictRules(100);

    private KeyApproval() {}

    /** Returns the subject of a proposal to approve a member's new signing key. */
    public static String subject(String member, String deviceId) {
        return member + ":" + deviceId;
    }

    /** Returns the member's name in a subject. */
    public static String member(String subject) {
        return subject.split(":", -1)[0];
    }

    private static VotingRules strictRules(int quorumPercent) {
        return new VotingRules(
                false, MAJORITY.openMinutes(), quorumPercent, 99, MAJORITY.quorumScale());
    }
}
