package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.AddTicketKey;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetCoordinator;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.rules.RecordEntry.Action;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.vote.SigningKey;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;

/**
 * Writes administrative actions into the public record, with what it takes to undo them; a pure
 * part of {@link Transition}. What an account does to its own API keys is not recorded.
 */
final class ActionRecorder {
    private final PoolState before;
    private final PoolState after;
    private final Actor actor;

    ActionRecorder(PoolState before, PoolState after, Actor actor) {
        this.before = before;
        this.after = after;
        this.actor = actor;
    }

    /**
     * Returns the state after an accepted command, with the entries that describe it. The switch
     * has no default, so that every new command needs a decision. docs/internals/record.md lists
     * the unrecorded commands with their reasons, and {@code RecordEntryTest} checks that list.
     */
    PoolState record(Command command) {
        return switch (command) {
            case ChangePolicy _, SetPolicy _, SetAccess _ -> policy(command);
            case PublishModel publish -> publication(publish.manifest().id());
            case ScheduleWithdrawal notice -> withdrawal(notice);
            case WithdrawModel withdraw -> append(action(Action.REMOVE_MODEL, withdraw.modelId()));
            case SetDraftModel set ->
                    modelSetting(Action.DRAFT_MODEL, set.modelId(), ModelRecord::draftModelId);
            case SetContextLength set -> contextLength(set.modelId());
            case Command.ChangeDefaults change -> defaults(change.modelId());
            case SetPinned set ->
                    modelSetting(
                            Action.PINNED, set.modelId(), model -> model.pinned() ? "on" : "off");
            case CompletePublication done ->
                    appendIf(isReplacing(before, done.modelId()), Action.MOVE_NAME, done.modelId());
            case ExcludeWorker exclude -> exclusion(exclude.exclusion());
            case ReadmitWorker readmit -> append(action(Action.READMIT_WORKER, readmit.workerId()));
            case Command.ClaimCredits claim ->
                    append(action(Action.CLAIM_CREDITS, claim.workerId()));
            case ForgetWorker forget ->
                    appendIf(!actor.account().isEmpty(), Action.FORGET_WORKER, forget.workerId());
            case Command.IssueToken issue -> joinToken(issue.token());
            case Command.EnrolNode enrol -> enrolment(enrol.node().key());
            case RevokeNode revoke -> revocation(revoke);
            case AddKey add -> operators(key(Action.ISSUE_KEY, add.key()));
            case RevokeKey revoke -> operators(keyRevocation(revoke.keyId()));
            case ChangeAccount change -> operators(account(change.name()));
            case PutAccount put -> operators(account(put.account().name()));
            case Command.CreateInvitation create -> invitation(create.invitation());
            case Command.RevokeInvitation revoke -> invitationRevocation(revoke.id());
            case SignUp signUp -> signUp(signUp);
            case Command.OfModeration moderation -> moderation(moderation);
            case AddTicketKey add -> coordinatorKey(add.key());
            case AnnounceCoordinator announce -> announcement(announce.coordinator().id());
            case ForgetCoordinator forget -> append(action(Action.REMOVE_COORDINATOR, forget.id()));
            case Command.RaiseLevel raise -> levelRaised(raise);
            // Recovering an API key may displace an operator key that another account issued.
            case Command.SubmitStatement _ -> recordsAll() ? operators(after) : after;
            case Command.SetProfileField _ -> after; // so that its author can take it back
            case Command.NameDevice _ -> after; // A device's name is private to its owner.
            // Their own rules write the entries.
            case Command.OpenProposal _,
                    Command.CastVote _,
                    Command.CloseProposal _,
                    Command.RegisterSigningKey _,
                    Command.AdvanceRecord _ ->
                    after;
            // Unrecorded: no person decides these. An Act is recorded as the command in it.
            case Command.RegisterWorker _,
                    Command.AdoptPlacement _,
                    Command.UseModel _,
                    Command.PostUsage _,
                    Command.RecordDayUsage _,
                    Command.RecordEvents _,
                    Command.SealRecord _,
                    Command.Barrier _,
                    Command.Act _ ->
                    after;
        };
    }

    /** Older coordinators write fewer entries, and all coordinators must write the same. */
    private boolean recordsAll() {
        return after.cluster().hasMemberRights();
    }

    /**
     * Verifiers accept {@link SafeDefaults} without a vote only directly after the level's entry.
     */
    private PoolState levelRaised(Command.RaiseLevel raise) {
        PoolState raised =
                appendIf(recordsAll(), Action.RAISE_LEVEL, Integer.toString(raise.level()));
        Actor upgrade = new Actor("", SafeDefaults.REASON, "", actor.atMillis());
        return new ActionRecorder(before, raised, upgrade).policy(raise);
    }

    private PoolState withdrawal(ScheduleWithdrawal notice) {
        return append(
                notice.withdrawnAtMillis() == 0
                        ? action(Action.CANCEL_WITHDRAWAL, notice.modelId())
                        : action(Action.WITHDRAW, notice.modelId())
                                .put("effective_at", notice.withdrawnAtMillis()));
    }

    private PoolState moderation(Command.OfModeration command) {
        return new ModerationRecorder(before, after, actor).record(command);
    }

    private PoolState defaults(String modelId) {
        return modelSetting(Action.DEFAULTS, modelId, ModelRecord::defaults);
    }

    private PoolState contextLength(String modelId) {
        return modelSetting(
                Action.CONTEXT_LENGTH,
                modelId,
                model -> model.contextTokens() == 0 ? "" : Integer.toString(model.contextTokens()));
    }

    private PoolState exclusion(Exclusion exclusion) {
        return append(
                action(Action.EXCLUDE_WORKER, exclusion.workerId())
                        .put("reason", exclusion.reason()));
    }

    private PoolState coordinatorKey(TicketKeyRecord key) {
        return before.ticketKeys().containsKey(key.keyId())
                ? after
                : RecordRules.addCoordinatorKey(after, key, actor.atMillis());
    }

    private PoolState announcement(String id) {
        return appendIf(
                !before.cluster().coordinators().containsKey(id), Action.ADD_COORDINATOR, id);
    }

    private PoolState joinToken(JoinTokenRecord token) {
        return recordsAll()
                ? append(
                        action(Action.ISSUE_TOKEN, "")
                                .put("role", token.role().word())
                                .put("owner", after.accounts().recordNameOf(token.owner()))
                                .put("uses", token.usesLeft())
                                .put("expires_at", token.expiresAtMillis()))
                : after;
    }

    private PoolState enrolment(String nodeKey) {
        NodeRecord node = Objects.requireNonNull(after.members().nodes().get(nodeKey));
        return recordsAll() && !node.equals(before.members().nodes().get(nodeKey))
                ? append(node(Action.ENROL_NODE, node))
                : after;
    }

    private PoolState invitation(Invitation invitation) {
        return recordsAll()
                ? append(
                        action(Action.CREATE_INVITATION, invitation.id())
                                .put("role", invitation.role().label())
                                .put("uses", invitation.usesLeft())
                                .put("expires_at", invitation.expiresAtMillis()))
                : after;
    }

    private PoolState invitationRevocation(String id) {
        boolean repeated = before.accounts().findInvitation(id).orElseThrow().revoked();
        return appendIf(recordsAll() && !repeated, Action.REVOKE_INVITATION, id);
    }

    private PoolState signUp(SignUp signUp) {
        PoolState recorded = signUpEntry(signUp);
        return SignupRules.isNewGuest(after, signUp) ? recorded : operators(recorded);
    }

    private PoolState signUpEntry(SignUp signUp) {
        if (!recordsAll()) {
            return after;
        }
        Account account =
                Objects.requireNonNull(after.accounts().accounts().get(signUp.accountId()));
        Invitation invitation = after.accounts().invitations().get(signUp.invitationHash());
        Actor self = new Actor(account.id(), "", "", signUp.atMillis());
        return append(
                RecordEntry.action(Action.SIGN_UP, account.recordName(), after, self)
                        .put("role", account.role().label())
                        .put("invitation", invitation == null ? "" : invitation.id()));
    }

    private PoolState modelSetting(
            Action name, String modelId, Function<ModelRecord, String> value) {
        return append(
                action(name, modelId)
                        .put(
                                "value",
                                value.apply(Objects.requireNonNull(after.models().get(modelId))))
                        .put(
                                "before",
                                value.apply(Objects.requireNonNull(before.models().get(modelId)))));
    }

    /** Returns the new values of the settings that differ; empty text for one that is gone. */
    static SortedMap<String, String> changedSettings(PoolState before, PoolState after) {
        SortedMap<String, String> changed = new TreeMap<>();
        Map<String, String> old = before.settings().all();
        old.keySet().forEach(name -> changed.put(name, ""));
        changed.putAll(after.settings().all());
        changed.entrySet()
                .removeIf(setting -> setting.getValue().equals(old.get(setting.getKey())));
        return changed;
    }

    private PoolState policy(Command command) {
        SortedMap<String, String> changed = changedSettings(before, after);
        Map<String, String> old = before.settings().all();
        SortedMap<String, String> previous = new TreeMap<>();
        SortedMap<String, String> adopted = new TreeMap<>(after.governance().adoptedSettings());
        SortedSet<String> overridden = new TreeSet<>();
        for (String name : changed.keySet()) {
            previous.put(name, old.getOrDefault(name, ""));
            String proposalId = adopted.remove(name);
            if (proposalId != null && !actor.isProposal()) {
                overridden.add(proposalId);
            }
        }
        if (actor.isProposal() && command instanceof ChangePolicy change) {
            Map<String, String> existing = after.settings().all();
            change.settings().stream()
                    .map(Setting::name)
                    .filter(existing::containsKey)
                    .forEach(name -> adopted.put(name, actor.proposalId()));
        }
        PoolState state =
                StateChange.withGovernance(after, after.governance().withAdoptedSettings(adopted));
        for (String proposalId : overridden) {
            state = VoteRules.markOverridden(state, proposalId);
        }
        return changed.isEmpty()
                ? state
                : action(Action.POLICY, "")
                        .putValues("changes", changed)
                        .putValues("before", previous)
                        .putTexts("overrides", overridden)
                        .appendTo(state);
    }

    /** A publication uses up the approval that allowed it. */
    private PoolState publication(String modelId) {
        SortedMap<String, String> approved = new TreeMap<>(after.governance().approvedModels());
        String proposalId = approved.getOrDefault(modelId, actor.proposalId());
        approved.values().removeIf(id -> id.equals(proposalId) || id.equals(actor.proposalId()));
        PoolState state =
                StateChange.withGovernance(after, after.governance().withApprovedModels(approved));
        ModelRecord known = before.models().get(modelId);
        if (known == null && before.membersGovern() && AuthorityRules.isDraftOnly(after, modelId)) {
            // There, a publication is the effect of a vote.
            return action(Action.ADD_DRAFT_MODEL, modelId).appendTo(state);
        }
        if (known == null
                || (isReplacing(after, modelId) && !isReplacing(before, modelId))
                || (recordsAll() && !proposalId.isEmpty())) {
            return action(Action.PUBLISH, modelId).put("proposal", proposalId).appendTo(state);
        }
        return recordsAll() ? republication(known).appendTo(state) : state;
    }

    /** Sources are only counted, because they may hold credentials or a machine's address. */
    private RecordEntry republication(ModelRecord old) {
        ModelRecord model = Objects.requireNonNull(after.models().get(old.id()));
        return action(Action.REPUBLISH, old.id())
                .put("sources_added", countMissing(model.sources(), old.sources()))
                .put("sources_removed", countMissing(old.sources(), model.sources()))
                .put("min_stages", model.minStages());
    }

    private static long countMissing(List<String> sources, List<String> from) {
        return sources.stream().filter(source -> !from.contains(source)).count();
    }

    /** Returns the node that a command revokes, unless it is the actor's own. */
    static Optional<NodeRecord> foreignNode(PoolState state, RevokeNode revoke, Actor actor) {
        return Optional.ofNullable(
                        state.members().nodes().get(NodeRecord.key(revoke.role(), revoke.id())))
                .filter(node -> !actor.isHolderOf(node.owner()));
    }

    private PoolState revocation(RevokeNode revoke) {
        NodeRecord node =
                Objects.requireNonNull(
                        before.members().nodes().get(NodeRecord.key(revoke.role(), revoke.id())));
        if (actor.isHolderOf(node.owner())) {
            return recordsAll() ? append(node(Action.REMOVE_NODE, node)) : after;
        }
        return append(
                node(Action.REVOKE_NODE, node)
                        .put("number", Long.toString(node.number()))
                        .put("public_key", SigningKey.encode(node.nodeKey().bytes()))
                        .put("joined_at", node.joinedAtMillis())
                        .put("foreign_micros", node.foreignMicros()));
    }

    private RecordEntry node(Action action, NodeRecord node) {
        return action(action, node.id())
                .put("role", node.role().word())
                .put("owner", before.accounts().recordNameOf(node.owner()));
    }

    private PoolState keyRevocation(String keyId) {
        return before.accounts()
                .findKey(keyId)
                .filter(ApiKey::isActive)
                .map(key -> key(Action.REVOKE_KEY, key))
                .orElse(after);
    }

    PoolState key(Action action, ApiKey key) {
        Account account = Objects.requireNonNull(after.accounts().accounts().get(key.accountId()));
        return actor.isHolderOf(account.id())
                ? after
                : append(
                        action(action, account.recordName())
                                .put("key", key.id())
                                .put("role", key.roleFor(account).label()));
    }

    private PoolState account(String name) {
        Account account = after.accounts().findByName(name).orElseThrow();
        Account old = before.accounts().accounts().get(account.id());
        if (old == null) {
            return append(
                    action(Action.CREATE_ACCOUNT, name)
                            .put("role", account.role().label())
                            .put("tier", account.tier()));
        }
        PoolState state =
                old.tier().equals(account.tier())
                        ? after
                        : append(
                                action(Action.CHANGE_TIER, account.recordName())
                                        .put("value", account.tier())
                                        .put("before", old.tier()));
        return recordsAll() && old.role() != account.role()
                ? action(Action.CHANGE_ROLE, account.recordName())
                        .put("value", account.role().label())
                        .put("before", old.role().label())
                        .appendTo(state)
                : state;
    }

    /** Records who has gained or lost the operator role. */
    PoolState operators(PoolState recorded) {
        if (before.accounts().equals(after.accounts())) {
            return recorded; // Listing the operators reads every key, which is slow for a ballot.
        }
        SortedSet<String> old = before.accounts().operators();
        SortedSet<String> now = after.accounts().operators();
        PoolState state = recorded;
        for (String id : now) {
            state =
                    old.contains(id)
                            ? state
                            : action(Action.APPOINT, after.accounts().nameOf(id)).appendTo(state);
        }
        for (String id : old) {
            state =
                    now.contains(id)
                            ? state
                            : action(Action.RECALL, after.accounts().nameOf(id)).appendTo(state);
        }
        return state;
    }

    private RecordEntry action(Action action, String subject) {
        return RecordEntry.action(action, subject, after, actor);
    }

    private PoolState append(RecordEntry entry) {
        return entry.appendTo(after);
    }

    private PoolState appendIf(boolean condition, Action action, String subject) {
        return condition ? append(action(action, subject)) : after;
    }

    static boolean isReplacing(PoolState state, String modelId) {
        ModelRecord model = state.models().get(modelId);
        return model != null && model.phase() == PublicationPhase.REPLACING;
    }
}
