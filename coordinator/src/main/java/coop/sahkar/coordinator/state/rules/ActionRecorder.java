package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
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
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.SigningKey;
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
 * part of {@link Transition}. What an account does to its own keys and machines is not recorded.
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

    /** Returns the state after an accepted command, with the entries that describe it. */
    PoolState record(Command command) {
        return switch (command) {
            case ChangePolicy _, SetPolicy _, SetAccess _ -> policy(command);
            case PublishModel publish -> publication(publish.manifest().id());
            case ScheduleWithdrawal notice ->
                    notice.withdrawnAtMillis() == 0
                            ? append(action("cancel_withdrawal", notice.modelId()))
                            : append(
                                    action("withdraw", notice.modelId())
                                            .put("effective_at", notice.withdrawnAtMillis()));
            case WithdrawModel withdraw -> append(action("remove_model", withdraw.modelId()));
            case SetDraftModel set ->
                    modelSetting("draft_model", set.modelId(), ModelRecord::draftModelId);
            case SetContextLength set ->
                    modelSetting(
                            "context_length",
                            set.modelId(),
                            model ->
                                    model.contextTokens() == 0
                                            ? ""
                                            : Integer.toString(model.contextTokens()));
            case SetPinned set ->
                    modelSetting("pinned", set.modelId(), model -> model.pinned() ? "on" : "off");
            case CompletePublication complete when isReplacing(before, complete.modelId()) ->
                    append(action("move_name", complete.modelId()));
            case ExcludeWorker exclude ->
                    append(
                            action("exclude_worker", exclude.exclusion().workerId())
                                    .put("reason", exclude.exclusion().reason()));
            case ReadmitWorker readmit -> append(action("readmit_worker", readmit.workerId()));
            case Command.ClaimCredits claim -> append(action("claim_credits", claim.workerId()));
            case ForgetWorker forget when !actor.account().isEmpty() ->
                    append(action("forget_worker", forget.workerId()));
            case RevokeNode revoke ->
                    foreignNode(before, revoke, actor).map(this::revocation).orElse(after);
            case AddKey add -> operators(key("issue_key", add.key()));
            case RevokeKey revoke ->
                    operators(
                            before.accounts()
                                    .findKey(revoke.keyId())
                                    .filter(ApiKey::isActive)
                                    .map(key -> key("revoke_key", key))
                                    .orElse(after));
            case ChangeAccount change -> operators(account(change.name()));
            case PutAccount put -> operators(account(put.account().name()));
            case SignUp _ -> operators(after);
            case AddTicketKey add when !before.ticketKeys().containsKey(add.key().keyId()) ->
                    RecordRules.addCoordinatorKey(after, add.key(), actor.atMillis());
            case AnnounceCoordinator announce
                    when !before.cluster()
                            .coordinators()
                            .containsKey(announce.coordinator().id()) ->
                    append(action("add_coordinator", announce.coordinator().id()));
            case ForgetCoordinator forget -> append(action("remove_coordinator", forget.id()));
            default -> after;
        };
    }

    private PoolState modelSetting(
            String name, String modelId, Function<ModelRecord, String> value) {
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
                : action("policy", "")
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
        return before.models().containsKey(modelId)
                        && (isReplacing(before, modelId) || !isReplacing(after, modelId))
                ? state
                : action("publish", modelId).put("proposal", proposalId).appendTo(state);
    }

    /** Returns the node that a command revokes, unless it is the actor's own. */
    static Optional<NodeRecord> foreignNode(PoolState state, RevokeNode revoke, Actor actor) {
        return Optional.ofNullable(
                        state.members().nodes().get(NodeRecord.key(revoke.role(), revoke.id())))
                .filter(node -> !actor.isHolderOf(node.owner()));
    }

    private PoolState revocation(NodeRecord node) {
        return append(
                action("revoke_node", node.id())
                        .put("role", node.role().word())
                        .put("owner", before.accounts().nameOf(node.owner()))
                        .put("number", Long.toString(node.number()))
                        .put("public_key", SigningKey.encode(node.nodeKey().bytes()))
                        .put("joined_at", node.joinedAtMillis())
                        .put("foreign_micros", node.foreignMicros()));
    }

    private PoolState key(String action, ApiKey key) {
        Account account = Objects.requireNonNull(after.accounts().accounts().get(key.accountId()));
        return actor.isHolderOf(account.id())
                ? after
                : append(
                        action(action, account.name())
                                .put("key", key.id())
                                .put("role", key.roleFor(account).label()));
    }

    private PoolState account(String name) {
        Account account = after.accounts().findByName(name).orElseThrow();
        Account old = before.accounts().accounts().get(account.id());
        if (old == null) {
            return append(
                    action("create_account", name)
                            .put("role", account.role().label())
                            .put("tier", account.tier()));
        }
        return old.tier().equals(account.tier())
                ? after
                : append(
                        action("change_tier", name)
                                .put("value", account.tier())
                                .put("before", old.tier()));
    }

    /** Records who has gained or lost the operator role. */
    PoolState operators(PoolState recorded) {
        SortedSet<String> old = before.accounts().operators();
        SortedSet<String> now = after.accounts().operators();
        PoolState state = recorded;
        for (String id : now) {
            state =
                    old.contains(id)
                            ? state
                            : action("appoint", after.accounts().nameOf(id)).appendTo(state);
        }
        for (String id : old) {
            state =
                    now.contains(id)
                            ? state
                            : action("recall", after.accounts().nameOf(id)).appendTo(state);
        }
        return state;
    }

    private RecordEntry action(String action, String subject) {
        return RecordEntry.action(action, subject, after, actor);
    }

    private PoolState append(RecordEntry entry) {
        return entry.appendTo(after);
    }

    static boolean isReplacing(PoolState state, String modelId) {
        ModelRecord model = state.models().get(modelId);
        return model != null && model.phase() == PublicationPhase.REPLACING;
    }
}
