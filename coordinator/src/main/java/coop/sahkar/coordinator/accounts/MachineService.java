package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.ClaimCredits;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.rules.ClaimRules;
import coop.sahkar.coordinator.state.rules.MembershipRules;
import coop.sahkar.coordinator.state.rules.OwnershipRules;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Role;
import java.time.Duration;
import java.util.List;

/**
 * Lets an account add, list and remove its machines. Throws and blocks like {@link AccountService}.
 */
public final class MachineService extends AdminServiceBase {
    /** Long enough to open the link on a phone, and to set up the computer in the evening. */
    private static final Duration TOKEN_LIFETIME = Duration.ofDays(1);

    private static final int MAX_TOKENS_PER_HOUR = 60;

    /** The rest of the revocation list is reserved for operators. */
    private static final int MAX_REVOKED_BY_OWNERS = MembershipRules.MAX_REVOKED / 2;

    private final AccountService accounts;
    private final TokenIssuer issuer;
    private final AttemptLimiter tokens;

    /** Issues single-use join tokens that are bound to an account. */
    @FunctionalInterface
    public interface TokenIssuer {
        String issue(Actor owner, Role role, int minutes);
    }

    /** A join token as a line of text, and its expiry in Unix time. */
    public record Token(String text, long expiresAtMillis) {
        @Override
        public String toString() {
            return "a join token";
        }
    }

    public MachineService(AccountService accounts, TokenIssuer issuer, Time time) {
        super(accounts.log, accounts.random, accounts.unixMillis);
        this.accounts = accounts;
        this.issuer = issuer;
        this.tokens =
                new AttemptLimiter(
                        MAX_TOKENS_PER_HOUR,
                        Duration.ofHours(1),
                        "join tokens for this account",
                        time::monotonicMillis);
    }

    /**
     * Creates a join token for one machine of the caller's account.
     *
     * @param role worker, or client for an operator's machine that publishes models
     */
    public Token createToken(Caller caller, Role role) {
        if (role != Role.WORKER) {
            AccountService.requireOperator(caller, "publishes models");
        } else if (!caller.hasOwnKey()) {
            // Its issuer's machine would pass as this account's in served_by.
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Another account issued this API key, so it cannot add machines; use a key of your own, or get one with 'sahkar member recover'.");
        }
        if (!accounts.mayLend(caller)) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "This account was not created by sign-up and members_invite is off, so it cannot add machines; ask an operator for a join token.");
        }
        OwnershipRules.checkCapacity(log.state(), caller.account())
                .ifPresent(refusal -> {
                    throw new RefusedException(
                            Reason.FORBIDDEN, "No token was created: " + refusal.message() + ".");
                });
        tokens.acquire(caller.account());
        long expiresAt = unixMillis.getAsLong() + TOKEN_LIFETIME.toMillis();
        return new Token(
                issuer.issue(
                        caller.actor(unixMillis.getAsLong()),
                        role,
                        Math.toIntExact(TOKEN_LIFETIME.toMinutes())),
                expiresAt);
    }

    /** Lists the caller's workers from local state. */
    public List<NodeRecord> list(Caller caller) {
        return workers(log.state(), caller);
    }

    /** Revokes the certificate of one of the caller's workers. */
    public void remove(Caller caller, String workerId) {
        PoolState state = log.latest();
        var _ = ownWorker(state, caller, workerId);
        Exclusion exclusion = state.members().excluded().get(workerId);
        if (exclusion != null && !exclusion.isQuarantine()) {
            // The account's other machines inherit the exclusion only while it has this one.
            AccountService.requireOperator(caller, "removes an excluded machine");
        }
        long now = unixMillis.getAsLong();
        if (state.members().revoked().values().stream().filter(until -> until > now).count()
                >= MAX_REVOKED_BY_OWNERS) {
            AccountService.requireOperator(
                    caller, "removes machines while so many certificates are revoked");
        }
        act(
                caller,
                new RevokeNode(
                        Role.WORKER,
                        workerId,
                        now,
                        now + CertificateAuthority.USUAL_LIFETIME_MILLIS));
    }

    /**
     * Claims what one of the caller's workers earned before it had an owner, and returns the
     * micro-credits.
     */
    public long claim(Caller caller, String workerId) {
        PoolState state = log.latest();
        long micros = ClaimRules.unclaimedMicros(state, ownWorker(state, caller, workerId));
        act(caller, new ClaimCredits(workerId));
        return micros;
    }

    private static NodeRecord ownWorker(PoolState state, Caller caller, String workerId) {
        return workers(state, caller).stream()
                .filter(node -> node.id().equals(workerId))
                .findFirst()
                .orElseThrow(() ->
                        new RefusedException(Reason.INVALID, "This account has no such machine."));
    }

    private static List<NodeRecord> workers(PoolState state, Caller caller) {
        return state.members().ownedBy(caller.account()).stream()
                .filter(node -> node.role() == Role.WORKER)
                .toList();
    }
}
