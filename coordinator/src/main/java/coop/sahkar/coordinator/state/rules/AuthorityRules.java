package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.CreateInvitation;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Limits;
import java.util.Objects;
import java.util.Optional;

/** What an operator may not do, or only with a public reason; a pure part of {@link Transition}. */
final class AuthorityRules {
    private static final String NO_OPERATORS =
            "the members of this pool appoint its operators; propose it with 'sahkar vote propose --appoint NAME', or choose the role member";
    private static final String GIVE_A_REASON =
            "give a reason for the public record, with --reason TEXT or the query parameter reason";

    private AuthorityRules() {}

    /** Returns why the actor may not make a change that is otherwise valid. */
    static Optional<Refusal> check(
            PoolState before, PoolState after, Command command, Actor actor) {
        return problem(before, after, command, actor)
                .map(message -> new Refusal(Reason.INVALID, message));
    }

    private static Optional<String> problem(
            PoolState before, PoolState after, Command command, Actor actor) {
        if (actor.reason().length() > Limits.MAX_REASON_CHARS
                || !actor.reason().matches("\\P{Cntrl}*")) {
            return Optional.of(
                    "a reason is one line of at most %s characters"
                            .formatted(Limits.MAX_REASON_CHARS));
        }
        if (actor.isProposal()) {
            return when(
                    !(command instanceof PublishModel)
                            || !before.governance()
                                    .approvedModels()
                                    .containsValue(actor.proposalId()),
                    "proposal %s approves no model that is still unpublished"
                            .formatted(actor.proposalId()));
        }
        if (command instanceof AddKey add && hasLostAuthority(before, add.key(), actor)) {
            return Optional.of("the API key of this request has just lost its rights; use another");
        }
        if (removesLastOperator(before, after, command, actor)) {
            return Optional.of(
                    "this would leave the pool without an operator; create another operator's key first");
        }
        if (command instanceof ChangePolicy && actor.reason().isBlank()) {
            return ActionRecorder.changedSettings(before, after).keySet().stream()
                    .filter(name -> before.governance().adoptedSettings().containsKey(name))
                    .findFirst()
                    .map(name ->
                            "the members chose the value of %s in proposal %s; propose another value, or %s"
                                    .formatted(
                                            name,
                                            before.governance().adoptedSettings().get(name),
                                            GIVE_A_REASON));
        }
        return before.membersGovern()
                ? reservedForMembers(before, after, command)
                        .or(() ->
                                when(
                                        !actor.account().isEmpty()
                                                && actor.reason().isBlank()
                                                && isEmergencyPower(before, after, command, actor),
                                        "the members of this pool see and can overturn what operators do; "
                                                + GIVE_A_REASON))
                : Optional.empty();
    }

    /**
     * Where the members decide, they may recall the last operator. A coordinator's own key may then
     * revoke the last key too, because it could not create another first.
     */
    private static boolean removesLastOperator(
            PoolState before, PoolState after, Command command, Actor actor) {
        return before.cluster().hasAccountSafety()
                && (command instanceof RevokeKey
                        || command instanceof ChangeAccount
                        || command instanceof Command.SubmitStatement)
                && !(before.membersGovern() && actor.account().equals(Actor.HOST))
                && !before.accounts().equals(after.accounts())
                && before.accounts().hasOperator()
                && !after.accounts().hasOperator();
    }

    /** A coordinator that lags can accept a request for a key after the recall that forbids it. */
    private static boolean hasLostAuthority(PoolState state, ApiKey key, Actor actor) {
        AccountRegistry registry = state.accounts();
        if (key.issuers().isEmpty() || !registry.accounts().containsKey(actor.account())) {
            return false;
        }
        return actor.account().equals(key.accountId())
                ? registry.keysOf(key.accountId()).stream()
                        .noneMatch(parent ->
                                parent.isActive() && parent.allIssuers().equals(key.issuers()))
                : !registry.hasActiveKey(actor.account(), Role.OPERATOR);
    }

    private static Optional<String> reservedForMembers(
            PoolState before, PoolState after, Command command) {
        return switch (command) {
            case PublishModel publish -> publication(before, after, publish);
            case Command.SetPinned pin ->
                    when(
                            pin.pinned() && isDraftOnly(before, pin.modelId()),
                            "the members of this pool choose its models, and this one only drafts for them");
            case ScheduleWithdrawal _ ->
                    Optional.of(
                            "the members of this pool choose its models; propose it with 'sahkar vote propose --withdraw MODEL', or --publish to keep it");
            case CreateInvitation create ->
                    when(
                            create.invitation().role() == Role.OPERATOR
                                    && !create.invitation()
                                            .createdBy()
                                            .equals(Invitation.BY_FOUNDING),
                            NO_OPERATORS);
            case ChangeAccount change ->
                    when(change.role().equals(Optional.of(Role.OPERATOR)), NO_OPERATORS);
            case AddKey add
                    when !add.key().isOwn()
                            && add.key().role().equals(Optional.of(Role.OPERATOR)) ->
                    Optional.of(NO_OPERATORS);
            case AddKey _, PutAccount _ ->
                    when(
                            !before.accounts()
                                    .operators()
                                    .containsAll(after.accounts().operators()),
                            NO_OPERATORS);
            default -> Optional.empty();
        };
    }

    private static Optional<String> publication(
            PoolState before, PoolState after, PublishModel publish) {
        String id = publish.manifest().id();
        ModelRecord known = before.models().get(id);
        if (ActionRecorder.isReplacing(after, id) && !ActionRecorder.isReplacing(before, id)) {
            return when(
                    !before.isAdoptedAsReplacement(
                            before.governance().approvedModels().getOrDefault(id, "")),
                    "the members of this pool choose its models; propose it with 'sahkar vote propose --reason TEXT --replace %s'"
                            .formatted(id));
        }
        if (isDraftOnly(after, id) && known == null) {
            return when(
                    after.models().values().stream()
                            .flatMap(model -> DraftChoice.of(after, model).stream())
                            .noneMatch(draft -> draft.id().equals(id)),
                    "the members of this pool choose its models, and none of those needs this draft model");
        }
        if (known != null
                && known.isDraftOnly() == isDraftOnly(after, id)
                && known.phase() == Objects.requireNonNull(after.models().get(id)).phase()) {
            return when(
                    publish.minStages() > known.minStages(),
                    "the members of this pool choose its models, and more stages could stop this one; publish it without a minimum of stages");
        }
        return when(
                !before.governance().approvedModels().containsKey(id),
                "the members of this pool choose its models; propose it with 'sahkar vote propose --reason TEXT --publish %s'"
                        .formatted(id));
    }

    static boolean isDraftOnly(PoolState state, String modelId) {
        ModelRecord model = state.models().get(modelId);
        return model != null && model.isDraftOnly();
    }

    private static boolean isEmergencyPower(
            PoolState before, PoolState after, Command command, Actor actor) {
        return switch (command) {
            case RevokeKey revoke ->
                    before.accounts()
                            .findKey(revoke.keyId())
                            .filter(key -> !actor.isHolderOf(key.accountId()))
                            .isPresent();
            case ChangeAccount change ->
                    before.accounts().findByName(change.name()).isPresent()
                            && !before.accounts().accounts().equals(after.accounts().accounts());
            case RevokeNode revoke -> ActionRecorder.foreignNode(before, revoke, actor).isPresent();
            case ReadmitWorker _ -> true;
            case Command.ManageAccounts manage ->
                    manage.reason().isBlank()
                            && !manage.accountIds().stream().allMatch(actor::isHolderOf);
            default -> false;
        };
    }

    private static Optional<String> when(boolean condition, String message) {
        return condition ? Optional.of(message) : Optional.empty();
    }
}
