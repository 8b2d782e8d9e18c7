package coop.sahkar.coordinator.gateway.access;

import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Role;
import org.jspecify.annotations.Nullable;

/** Who may call an operation: a class of API keys, or of node certificates. */
public enum Permission {
    /** No key is checked; a caller with an invalid one is a visitor. */
    ANYONE("anyone"),
    /** Like {@link #USER} if the pool has a public name, but also works without a quorum. */
    MONITORING("anyone; users if the pool has a public name"),
    /** Callers with a valid key, and visitors unless the policy's {@code anonymous} is off. */
    USER("users"),
    KEY_HOLDER("any API key"),
    /** The key of a guest, member or operator; not a service's key or the host key. */
    PERSON("personal accounts"),
    /** Like {@link #PERSON}, unless another account issued the key. */
    ACCOUNT_HOLDER("personal accounts, with a key of their own"),
    PERSON_OR_HOST("personal accounts, the host key"),
    /** A member's or operator's key; not the host key. */
    MEMBER("members"),
    MEMBER_OR_HOST("members, the host key"),
    /** Like {@link #MEMBER}, unless another account issued the key. */
    VOTER("members, with a key of their own"),
    INVITER("operators; members if `members_invite` is on"),
    /** An operator's key, or the host key. */
    OPERATOR("operators"),
    ANY_NODE("any node", PeerRule.MEMBER),
    WORKER_NODE("workers", PeerRule.WORKER),
    PUBLISHER_NODE("publishers, coordinators", PeerRule.any(Role.CLIENT, Role.COORDINATOR)),
    COORDINATOR_NODE("coordinators", PeerRule.COORDINATOR);

    private final String description;

    @SuppressWarnings("ImmutableEnumChecker") // the rule copies its set
    private final @Nullable PeerRule nodes;

    Permission(String description) {
        this(description, null);
    }

    Permission(String description, @Nullable PeerRule nodes) {
        this.description = description;
        this.nodes = nodes;
    }

    /** Returns the text for the documentation's table. */
    public String description() {
        return description;
    }

    /** Returns the certificates that have this permission; null if API keys decide. */
    public @Nullable PeerRule nodes() {
        return nodes;
    }

    /** Whether a caller with neither an API key nor a certificate can have this permission. */
    public boolean admitsVisitors() {
        return this == ANYONE || this == MONITORING || this == USER;
    }

    /** Whether an invalid API key is always refused. */
    public boolean checksKey() {
        return nodes == null && this != ANYONE && this != MONITORING;
    }

    /** Whether a caller's role suffices. */
    boolean allows(Caller caller, AccountService accounts) {
        return switch (this) {
            case ANYONE, MONITORING, USER -> true;
            case KEY_HOLDER -> caller.authenticated();
            case PERSON -> caller.canManageOwnKeys();
            case ACCOUNT_HOLDER -> caller.canManageOwnKeys() && caller.hasOwnKey();
            case PERSON_OR_HOST -> caller.canManageOwnKeys() || caller.isOperator();
            case MEMBER -> caller.canVote();
            case MEMBER_OR_HOST -> caller.canVote() || caller.isOperator();
            case VOTER -> caller.canVote() && caller.hasOwnKey();
            case INVITER -> accounts.mayInvite(caller);
            case OPERATOR -> caller.isOperator();
            case ANY_NODE, WORKER_NODE, PUBLISHER_NODE, COORDINATOR_NODE -> false;
        };
    }
}
