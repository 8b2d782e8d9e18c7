package coop.sahkar.coordinator.accounts;

import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;

/**
 * The identity behind a request.
 *
 * @param account the account id, or the network address of a caller without a key. Fair queuing,
 *     the prefix cache and rate limits are keyed by it; workers only see an opaque tag derived from
 *     it
 * @param name the display name
 * @param authenticated whether the request carried an API key
 * @param role what the caller may do besides inference
 * @param tier the rate limits that apply
 */
public record Caller(String account, String name, boolean authenticated, Role role, Tier tier) {
    /**
     * The pseudo-account of a caller with the {@link HostKey} from the coordinator's data
     * directory.
     */
    static final String HOST_OPERATOR = "operator-of-the-host";

    static Caller of(Account account, Role role, Tier tier) {
        return new Caller(account.id(), account.name(), true, role, tier);
    }

    static Caller anonymous(String address, Tier tier) {
        return new Caller(address, address, false, Role.SERVICE, tier);
    }

    static Caller host() {
        return new Caller(
                HOST_OPERATOR,
                HOST_OPERATOR,
                true,
                Role.OPERATOR,
                Tier.unlimited(AccessPolicy.MEMBER));
    }

    public boolean isOperator() {
        return authenticated && role == Role.OPERATOR;
    }

    /** Returns whether the caller may create and revoke keys of its own account. */
    public boolean canManageOwnKeys() {
        return authenticated && role != Role.SERVICE && !isHost();
    }

    /** Returns whether the caller is a member or operator with an account. */
    public boolean canVote() {
        return canManageOwnKeys() && role.votes();
    }

    boolean isHost() {
        return account.equals(HOST_OPERATOR);
    }
}
