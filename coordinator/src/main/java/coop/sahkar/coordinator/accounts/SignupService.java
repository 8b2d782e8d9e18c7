package coop.sahkar.coordinator.accounts;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.SignupProblem;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.InvitationLink;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;

/**
 * Creates and recovers accounts for callers without an API key. Unknown links and open sign-ups are
 * rate-limited per address. Valid invitations are limited by their uses instead, so that a group
 * behind one router can sign up together. Blocks like {@link AccountService}.
 */
public final class SignupService extends AdminServiceBase {
    /**
     * The limit per address and hour on unknown links, and on names tried without an invitation.
     */
    public static final int MAX_FAILURES_PER_HOUR = 30;

    /** The limit per address or IPv6 /56, and per hour, on sign-ups without an invitation. */
    public static final int MAX_GUESTS_PER_HOUR = 5;

    /** The same limit per IPv6 /48. */
    static final int MAX_GUESTS_PER_SITE = 20;

    private final AttemptLimiter failures;
    private final AttemptLimiter guests;
    private final AttemptLimiter sites;
    private final AttemptLimiter recoveries;
    private final AddressBlocks blocks;

    /** Thrown when a sign-up is refused. */
    public static final class SignupException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final SignupProblem problem;

        SignupException(SignupProblem problem, String message) {
            super(message);
            this.problem = problem;
        }

        public SignupProblem problem() {
            return problem;
        }
    }

    /**
     * An account and its new secrets, which are not stored.
     *
     * @param recoveryCode empty unless it is a guest
     */
    public record SignedUp(Account account, String key, String recoveryCode) {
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
        sites =
                new AttemptLimiter(
                        MAX_GUESTS_PER_SITE,
                        hour,
                        "sign-ups from this network",
                        time::monotonicMillis);
        recoveries =
                new AttemptLimiter(
                        MAX_GUESTS_PER_HOUR,
                        hour,
                        "recovery codes for this account",
                        time::monotonicMillis);
        blocks = new AddressBlocks(unixMillis);
    }

    /** Describes a working invitation without using it. */
    public InvitationService.Listing check(String secret, InetAddress address) {
        String hash = hash(secret);
        AccountRegistry registry = stateFor(hash, home(address)).accounts();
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
        String network = home(address);
        boolean invited = !secret.isBlank();
        String key = ApiKeyFormat.generate(random);
        String invitationHash = invited ? hash(secret) : "";
        PoolState state = stateFor(invitationHash, network);
        boolean guest = SignupRules.createsGuest(state.accounts(), invitationHash);
        if (guest) {
            requireAccess(state, Long.MAX_VALUE, address);
        }
        String code = guest ? GuestRecoveryCode.generate(random) : "";
        SignUp command =
                new SignUp(
                        invitationHash,
                        Account.ID_PREFIX + randomId(),
                        AccountNames.normalize(name),
                        "key-" + randomId(),
                        ApiKeyFormat.hash(key),
                        unixMillis.getAsLong(),
                        Optional.of(signingKey)
                                .filter(text -> !text.isEmpty())
                                .map(SigningKey::new),
                        guest ? AddressBlocks.signupHashes(state, address).getFirst() : "",
                        guest ? GuestRecoveryCode.hash(code) : "");
        Optional<SignupProblem> problem = SignupRules.validate(state, command);
        if (problem.isEmpty()
                && AccountNames.resemblesPublicName(state.accounts(), command.name(), "")) {
            problem = Optional.of(SignupProblem.NAME_TAKEN);
        }
        if (!invited && problem.isPresent()) {
            failures.acquire(network);
        } else if (!invited) {
            guests.acquire(network);
            sites.acquire(AddressBlocks.network(address, AddressBlocks.SITE_BITS));
        }
        problem.ifPresent(SignupService::fail);
        log.propose(command).ifPresent(SignupService::failWith);
        return new SignedUp(
                Objects.requireNonNull(log.state().accounts().accounts().get(command.accountId())),
                key,
                code);
    }

    private static String home(InetAddress address) {
        return AddressBlocks.network(address, AddressBlocks.HOME_BITS);
    }

    private void requireAccess(PoolState state, long joinedAtMillis, InetAddress address) {
        Suspensions.ofLockdown(state.accounts(), joinedAtMillis)
                .ifPresent(message -> {
                    throw new SignupException(SignupProblem.SIGNUP_PAUSED, message);
                });
        blocks.refusal(state, address, joinedAtMillis)
                .ifPresent(message -> {
                    throw new SignupException(SignupProblem.ADDRESS_BLOCKED, message);
                });
    }

    /**
     * Gives the holder of a guest's recovery code a new code, and an API key that replaces all
     * others. The code also works after the guest's admission.
     */
    public SignedUp recover(String typedCode, InetAddress address) {
        failures.acquire(home(address));
        PoolState state = log.latest();
        String oldHash = GuestRecoveryCode.hash(typedCode);
        Account account =
                state.accounts().accounts().values().stream()
                        .filter(one ->
                                ApiKeyFormat.hashesEqual(oldHash, one.guest().recoveryHash()))
                        .findFirst()
                        .orElseThrow(() ->
                                new SignupException(
                                        SignupProblem.RECOVERY_CODE_UNKNOWN,
                                        SignupProblem.RECOVERY_CODE_UNKNOWN.message()));
        if (!account.suspension().isEmpty()) {
            throw new SignupException(
                    SignupProblem.ACCOUNT_SUSPENDED,
                    Suspensions.ofAccount(state.accounts(), account));
        }
        if (account.role() == Role.GUEST) {
            requireAccess(state, account.createdAtMillis(), address);
        }
        String secret = ApiKeyFormat.generate(random);
        ApiKey key =
                new ApiKey(
                                "key-" + randomId(),
                                ApiKeyFormat.hash(secret),
                                account.id(),
                                "recovered",
                                unixMillis.getAsLong(),
                                0)
                        .withRole(Role.GUEST);
        return new SignedUp(account, secret, replaceCode(account, Optional.of(key)));
    }

    /** Returns a new recovery code for a guest who is signed in. The earlier one stops working. */
    public String renewRecoveryCode(Caller caller) {
        Account account = log.latest().accounts().accounts().get(caller.account());
        if (account == null || account.role() != Role.GUEST || !caller.hasOwnKey()) {
            throw new AccountService.RefusedException(
                    AccountService.Reason.FORBIDDEN,
                    "Only a guest's own API key creates this kind of recovery code; members see 'sahkar member --help'.");
        }
        return replaceCode(account, Optional.empty());
    }

    private String replaceCode(Account account, Optional<ApiKey> key) {
        recoveries.acquire(account.id() + (key.isPresent() ? "/used" : ""));
        String code = GuestRecoveryCode.generate(random);
        propose(
                new Command.RecoverGuest(
                        account.id(),
                        account.guest().recoveryHash(),
                        GuestRecoveryCode.hash(code),
                        key));
        return code;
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
        throw new SignupException(problem, problem.message());
    }

    private static void failWith(Refusal refusal) {
        SignupProblem.of(refusal).ifPresent(SignupService::fail);
        throw new AccountService.RefusedException(
                AccountService.Reason.INVALID, refusal.message() + ".");
    }
}
