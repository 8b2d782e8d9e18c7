package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.SignupProblem;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountIndex;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.GuestDetails;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Invitation.State;
import coop.sahkar.governance.Moderation.DeletedDonor;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.SigningKey;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** State transitions for invitations and sign-up; a pure part of {@link Transition}. */
public final class SignupRules {
    /** At the limit, the oldest invitation that no longer works is dropped. */
    public static final int MAX_INVITATIONS = 1000;

    /** The limit on one invitation's uses. */
    public static final int MAX_USES = 1000;

    /** The limit on the unused places in all open invitations of a member. */
    public static final int MAX_MEMBER_PLACES = 10;

    /** Each start of a coordinator creates a founder's link; older ones are dropped. */
    static final int MAX_FOUNDER_LINKS = 8;

    /**
     * Below feature level 23, open sign-up stops at this many accounts, so that invitations keep
     * working.
     */
    static final int MAX_ACCOUNTS_FOR_GUESTS = AccountRules.MAX_ACCOUNTS / 2;

    private static final Pattern NAME = Pattern.compile("(?=.*[a-z])[a-z0-9][a-z0-9._@-]{0,39}");

    private static final List<String> RESERVED =
            List.of(Account.COMMONS, "anonymous", "operatorofthehost");

    /** Names that suggest authority, which only operators may take. */
    private static final List<String> STAFF =
            List.of(
                    "admin",
                    "administrator",
                    "operator",
                    "coordinator",
                    "root",
                    "sahkar",
                    "support");

    private static final Comparator<Invitation> OLDEST_FIRST =
            Comparator.comparingLong(Invitation::createdAtMillis).thenComparing(Invitation::id);

    private SignupRules() {}

    static RuleResult create(PoolState state, Invitation invitation) {
        AccountRegistry registry = state.accounts();
        long now = invitation.createdAtMillis();
        if (!isWellFormed(invitation)
                || !(invitation.role().votes()
                        || (invitation.role() == Role.GUEST && state.cluster().managesGuests()))
                || registry.invitations().containsKey(invitation.hash())
                || registry.findInvitation(invitation.id()).isPresent()
                || invitation.state(registry, now) != State.OPEN) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "an invitation needs a new id, a creator who may invite, 1 to %s uses and an expiry in the future"
                            .formatted(MAX_USES));
        }
        String creator = invitation.createdBy();
        List<Invitation> own =
                oldestFirst(registry).filter(i -> i.createdBy().equals(creator)).toList();
        if (exceedsMemberLimit(registry, own, invitation)) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "a member's open invitations admit at most %s people; revoke one, or ask an operator"
                            .formatted(MAX_MEMBER_PLACES));
        }
        AccountRegistry kept = registry;
        if (creator.equals(Invitation.BY_FOUNDING) && own.size() >= MAX_FOUNDER_LINKS) {
            kept = registry.without(own.getFirst());
        } else if (registry.invitations().size() >= MAX_INVITATIONS) {
            Optional<Invitation> finished =
                    oldestFirst(registry)
                            .filter(i -> i.state(registry, now) != State.OPEN)
                            .findFirst();
            if (finished.isEmpty()) {
                return RuleResult.refuse(
                        state,
                        Reason.FULL,
                        "%s invitations are open; revoke some first".formatted(MAX_INVITATIONS));
            }
            kept = registry.without(finished.get());
        }
        return RuleResult.accept(StateChange.withAccounts(state, kept.with(invitation)));
    }

    private static boolean isWellFormed(Invitation invitation) {
        return invitation.id().matches(AccountRules.ID)
                && invitation.hash().matches(AccountRules.HASH)
                && invitation.usesLeft() >= 1
                && invitation.usesLeft() <= MAX_USES;
    }

    private static boolean exceedsMemberLimit(
            AccountRegistry registry, List<Invitation> own, Invitation added) {
        if (!registry.accounts().containsKey(added.createdBy())
                || registry.hasActiveKey(added.createdBy(), Role.OPERATOR)) {
            return false;
        }
        int places =
                own.stream()
                        .filter(i -> i.state(registry, added.createdAtMillis()) == State.OPEN)
                        .mapToInt(Invitation::usesLeft)
                        .sum();
        return places + added.usesLeft() > MAX_MEMBER_PLACES;
    }

    private static Stream<Invitation> oldestFirst(AccountRegistry registry) {
        return registry.invitations().values().stream().sorted(OLDEST_FIRST);
    }

    static RuleResult revoke(PoolState state, String id) {
        AccountRegistry registry = state.accounts();
        return registry.findInvitation(id)
                .map(found ->
                        RuleResult.accept(
                                StateChange.withAccounts(state, registry.with(found.asRevoked()))))
                .orElseGet(() ->
                        RuleResult.refuse(state, Reason.NOT_FOUND, "there is no such invitation"));
    }

    /** Creates the account and its first key, and uses the invitation: all or nothing. */
    static RuleResult signUp(PoolState state, SignUp signUp) {
        Optional<SignupProblem> problem = validate(state, signUp);
        if (problem.isPresent()) {
            return new RuleResult(state, problem.get().toRefusal());
        }
        AccountRegistry registry = state.accounts();
        if (!signUp.accountId().matches(AccountRules.ID)
                || registry.accounts().containsKey(signUp.accountId())) {
            return RuleResult.refuse(state, Reason.INVALID, "a new account needs a new id");
        }
        Invitation invitation = registry.invitations().get(signUp.invitationHash());
        // Members who decide also appoint the operators, whatever an older invitation promised.
        Role role =
                invitation == null || invitation.role() == Role.GUEST
                        ? Role.GUEST
                        : state.membersGovern() ? Role.MEMBER : invitation.role();
        boolean guestTier =
                role == Role.GUEST && registry.access().tiers().containsKey(AccessPolicy.GUEST);
        String tier = guestTier ? AccessPolicy.GUEST : AccessPolicy.MEMBER;
        Account account =
                new Account(
                        signUp.accountId(),
                        signUp.name(),
                        role,
                        tier,
                        signUp.atMillis(),
                        true,
                        "",
                        details(state, signUp, role),
                        DonorProfile.NONE);
        registry = registry.with(account);
        if (invitation != null) {
            registry = registry.with(invitation.afterUse());
        }
        ApiKey key =
                new ApiKey(
                        signUp.keyId(),
                        signUp.keyHash(),
                        account.id(),
                        "sign-up",
                        signUp.atMillis(),
                        0,
                        Optional.of(role),
                        "",
                        List.of(),
                        List.of());
        RuleResult result = AccountRules.addKey(StateChange.withAccounts(state, registry), key);
        Optional<SigningKey> device =
                signUp.signingKey().filter(_ -> role.votes() && state.governance().hasRecord());
        return result.refusal() != null
                ? new RuleResult(state, result.refusal())
                : result.then(next ->
                        device.map(first ->
                                        SigningKeyRules.addFirstDevice(
                                                next, account.id(), first, signUp.atMillis()))
                                .orElse(next));
    }

    private static GuestDetails details(PoolState state, SignUp signUp, Role role) {
        if (!state.cluster().managesGuests()) {
            return GuestDetails.NONE;
        }
        Invitation invitation = state.accounts().invitations().get(signUp.invitationHash());
        String invitationId = invitation == null ? "" : invitation.id();
        return role == Role.GUEST
                ? new GuestDetails(
                        true,
                        invitationId,
                        signUp.networkHash(),
                        signUp.recoveryHash(),
                        GuestRules.day(signUp.atMillis()))
                : GuestDetails.invitedBy(invitationId);
    }

    /**
     * True if an accepted sign-up created a guest, which changes neither the operators nor the
     * electorate.
     */
    static boolean isNewGuest(PoolState after, SignUp signUp) {
        return Objects.requireNonNull(after.accounts().accounts().get(signUp.accountId()))
                .guest()
                .pseudonymous();
    }

    /** True unless the invitation with this hash is for members or operators. */
    public static boolean createsGuest(AccountRegistry registry, String invitationHash) {
        Invitation invitation = registry.invitations().get(invitationHash);
        return invitation == null || invitation.role() == Role.GUEST;
    }

    private static boolean isFull(PoolState state, boolean guest) {
        if (!guest) {
            return AccountRules.isFull(state);
        }
        int accounts = state.accounts().accounts().size();
        return state.cluster().managesGuests()
                ? accounts >= GuestRules.MAX_GUESTS
                        && AccountRules.countGuests(state.accounts()) >= GuestRules.MAX_GUESTS
                : accounts >= MAX_ACCOUNTS_FOR_GUESTS;
    }

    /** Returns why a sign-up would be refused. Also called before the command is proposed. */
    public static Optional<SignupProblem> validate(PoolState state, SignUp signUp) {
        AccountRegistry registry = state.accounts();
        boolean invited = !signUp.invitationHash().isEmpty();
        if (!invited && !registry.access().openSignup()) {
            return Optional.of(SignupProblem.SIGNUP_CLOSED);
        }
        Optional<SignupProblem> problem =
                invited
                        ? checkInvitation(registry, signUp.invitationHash(), signUp.atMillis())
                        : Optional.empty();
        if (problem.isPresent()) {
            return problem;
        }
        boolean guest = createsGuest(registry, signUp.invitationHash());
        if (guest && registry.moderation().lockdown().isActive()) {
            return Optional.of(SignupProblem.SIGNUP_PAUSED);
        }
        if (isFull(state, guest)) {
            return Optional.of(SignupProblem.SIGNUP_FULL);
        }
        if (!NAME.matcher(signUp.name()).matches()) {
            return Optional.of(SignupProblem.NAME_INVALID);
        }
        Invitation invitation = registry.invitations().get(signUp.invitationHash());
        boolean operator = invitation != null && invitation.role() == Role.OPERATOR;
        return isTaken(state, signUp.name(), operator)
                ? Optional.of(SignupProblem.NAME_TAKEN)
                : Optional.empty();
    }

    /** Returns why the invitation with this hash does not work; empty if it does. */
    public static Optional<SignupProblem> checkInvitation(
            AccountRegistry registry, String hash, long nowMillis) {
        Invitation invitation = registry.invitations().get(hash);
        if (invitation == null) {
            return Optional.of(SignupProblem.INVITATION_UNKNOWN);
        }
        return switch (invitation.state(registry, nowMillis)) {
            case OPEN -> Optional.empty();
            case USED -> Optional.of(SignupProblem.INVITATION_USED);
            case REVOKED -> Optional.of(SignupProblem.INVITATION_REVOKED);
            case EXPIRED -> Optional.of(SignupProblem.INVITATION_EXPIRED);
        };
    }

    /**
     * The ledger is keyed by name, so a name that has or will earn credits is taken too. So is a
     * deleted guest's that a key's {@code served_by} still trusts, or that a report names.
     */
    private static boolean isTaken(PoolState state, String name, boolean operator) {
        AccountIndex index = state.accounts().index();
        if (state.cluster().managesGuests()
                && (GuestRules.isGeneratedId(name) || index.isTrustedByKey(name))) {
            return true;
        }
        UnaryOperator<String> form =
                state.cluster().hasAccountSafety() ? AccountIndex::skeleton : AccountIndex::fold;
        return Stream.of(
                        index.idsResembling(name).stream().map(state.accounts()::nameOf),
                        reservedNames(operator),
                        state.ledger().accounts().keySet().stream(),
                        state.workers().values().stream().map(WorkerRecord::owner),
                        state.accounts().moderation().deletedDonors().map(DeletedDonor::name))
                .flatMap(names -> names)
                .map(form)
                .anyMatch(form.apply(name)::equals);
    }

    /** Returns the names that an operator, or anyone else, may not take. */
    public static Stream<String> reservedNames(boolean operator) {
        return Stream.concat(RESERVED.stream(), operator ? Stream.empty() : STAFF.stream());
    }
}
