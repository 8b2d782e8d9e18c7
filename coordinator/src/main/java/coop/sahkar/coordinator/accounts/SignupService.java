package coop.sahkar.coordinator.accounts;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.SignupProblem;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.InvitationLink;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;

/**
 * Creates accounts for callers without an API key. Unknown links and open sign-ups are rate-limited
 * per address. Valid invitations are limited by their uses instead, so that a group behind one
 * router can sign up together. Blocks like {@link AccountService}.
 */
public final class SignupService extends AdminServiceBase {
    /**
     * The limit per address and hour on unknown links, and on names tried without an invitation.
     */
    public static final int MAX_FAILURES_PER_HOUR = 30;

    /** The limit per address and hour on sign-ups without an invitation. */
    public static final int MAX_GUESTS_PER_HOUR = 5;

    private final AttemptLimiter failures;
    private final AttemptLimiter guests;

    /** Thrown when a sign-up is refused. */
    public static final class SignupException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final SignupProblem problem;

        SignupException(SignupProblem problem) {
            super(problem.message());
            this.problem = problem;
        }

        public SignupProblem problem() {
            return problem;
        }
    }

    /** A new account and its first API key, which is not stored. */
    public record SignedUp(Account account, String key) {
        @Override
        public String toString() {
            return "the sign-up of " + account.name();
        }
    }

    public SignupService(AccountService accounts, Time time) {
        super(accounts.log, accounts.random, accounts.unixMillis);
        Duration hour = Duration.ofHours(1);
        failures =
                new AttemptLimiter(
                        MAX_FAILURES_PER_HOUR,
                        hour,
                        "failed sign-ups from this address",
                        time::monotonicMillis);
        guests =
                new AttemptLimiter(
                        MAX_GUESTS_PER_HOUR,
                        hour,
                        "sign-ups from this address",
                        time::monotonicMillis);
    }

    /** Describes a working invitation without using it. */
    public InvitationService.Listing check(String secret, InetAddress address) {
        String hash = hash(secret);
        AccountRegistry registry = stateFor(hash, ApiKeyAuthenticator.network(address)).accounts();
        long now = unixMillis.getAsLong();
        SignupRules.checkInvitation(registry, hash, now).ifPresent(SignupService::fail);
        Invitation invitation = Objects.requireNonNull(registry.invitations().get(hash));
        return InvitationService.Listing.of(invitation, registry, now);
    }

    /**
     * Creates an account and its first key.
     *
     * @param name as the person typed it
     * @param secret the link's fragment; empty for open sign-up
     * @param signingKey the public key with which a new member will sign ballots; may be empty
     */
    public SignedUp signUp(String name, String secret, String signingKey, InetAddress address) {
        String network = ApiKeyAuthenticator.network(address);
        boolean invited = !secret.isBlank();
        String key = ApiKeyFormat.generate(random);
        SignUp command =
                new SignUp(
                        invited ? hash(secret) : "",
                        "acct-" + randomId(),
                        AccountNames.normalize(name),
                        "key-" + randomId(),
                        ApiKeyFormat.hash(key),
                        unixMillis.getAsLong(),
                        Optional.of(signingKey)
                                .filter(text -> !text.isEmpty())
                                .map(SigningKey::new));
        Optional<SignupProblem> problem =
                SignupRules.validate(stateFor(command.invitationHash(), network), command);
        if (!invited) {
            (problem.isPresent() ? failures : guests).acquire(network);
        }
        problem.ifPresent(SignupService::fail);
        log.propose(command).ifPresent(SignupService::failWith);
        return new SignedUp(
                Objects.requireNonNull(log.state().accounts().accounts().get(command.accountId())),
                key);
    }

    /** An invitation that is unknown locally may be new, so it takes a linearizable read. */
    private PoolState stateFor(String invitationHash, String network) {
        failures.check(network);
        PoolState local = log.state();
        if (invitationHash.isEmpty()
                || local.accounts().invitations().containsKey(invitationHash)) {
            return local;
        }
        failures.acquire(network);
        return log.latest();
    }

    private static String hash(String secret) {
        return ApiKeyFormat.hash(InvitationLink.fragmentOf(secret));
    }

    private static void fail(SignupProblem problem) {
        throw new SignupException(problem);
    }

    private static void failWith(Refusal refusal) {
        SignupProblem.of(refusal).ifPresent(SignupService::fail);
        throw new AccountService.RefusedException(
                AccountService.Reason.INVALID, refusal.message() + ".");
    }
}
