package coop.sahkar.coordinator.state.command;

import coop.sahkar.coordinator.state.PoolState;

/**
 * Who makes a change, and why.
 *
 * @param account the account's id; empty for the software itself and for an adopted proposal
 * @param reason for the public record; may be empty
 * @param proposalId the adopted proposal that is carried out; empty for none
 * @param atMillis Unix time
 * @param keyIssuedBy the account that issued the API key in use, if that is not the actor's own
 */
public record Actor(
        String account, String reason, String proposalId, long atMillis, String keyIssuedBy) {
    /** The pseudo-account of whoever acts with a coordinator's own key or certificate. */
    public static final String HOST = "operator-of-the-host";

    public Actor(String account, String reason, String proposalId, long atMillis) {
        this(account, reason, proposalId, atMillis, "");
    }

    /** Whether this is provably the account's holder, and not whoever issued a key for it. */
    public boolean isHolderOf(String accountId) {
        return !account.isEmpty() && account.equals(accountId) && keyIssuedBy.isEmpty();
    }

    /** The coordinators' software, such as the auditor. */
    public static Actor system(long atMillis) {
        return new Actor("", "", "", atMillis);
    }

    public static Actor proposal(String id, long atMillis) {
        return new Actor("", "", id, atMillis);
    }

    /** Attributes a command to this actor, if the pool has a public record. */
    public Command attribute(Command command, PoolState state) {
        return state.governance().hasRecord() ? new Command.Act(this, command) : command;
    }

    public boolean isProposal() {
        return !proposalId.isEmpty();
    }
}
