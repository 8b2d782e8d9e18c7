package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.Membership;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.rules.RecordEntry.Action;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Moderation;
import coop.sahkar.proto.tls.Role;
import java.util.Base64;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import tools.jackson.databind.JsonNode;

/** Undoes an action from its entry in the public record; a pure part of {@link Transition}. */
final class OverturnRules {
    private OverturnRules() {}

    /**
     * Undoes an action.
     *
     * @param entry the index of the action's entry
     */
    static RuleResult overturn(PoolState state, String entry, Actor actor) {
        if (!entry.matches("[0-9]{1,9}")
                || Integer.parseInt(entry) >= state.governance().record().size()) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "the record has no entry %s; 'sahkar record' lists them".formatted(entry));
        }
        int index = Integer.parseInt(entry);
        if (!state.governance().record().holds(index)) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "entry %s was just sealed; propose again".formatted(index));
        }
        JsonNode json = RecordEntry.read(state, index);
        RuleResult undone =
                List.of("replacement_requested", "approval_required").contains(text(json, "type"))
                        ? cancelReplacement(state, json, index, actor)
                        : undo(state, json, actor);
        return undone.then(next ->
                RecordEntry.action(Action.OVERTURN, Integer.toString(index), next, actor)
                        .appendTo(next));
    }

    private static RuleResult undo(PoolState state, JsonNode json, Actor actor) {
        String subject = text(json, "subject");
        long now = actor.atMillis();
        return switch (json.has("proposal") ? "" : text(json, "action")) {
            case "policy" -> MotionRules.changePolicy(state, previousSettings(json), actor);
            case "publish", "cancel_withdrawal" -> MotionRules.withdraw(state, subject, actor);
            case "withdraw" -> MotionRules.publish(state, subject, actor);
            case "draft_model" ->
                    MotionRules.run(state, new SetDraftModel(subject, text(json, "before")), actor);
            case "context_length" ->
                    MotionRules.run(
                            state,
                            new SetContextLength(subject, json.path("before").asInt(0)),
                            actor);
            case "pinned" ->
                    MotionRules.run(
                            state,
                            new SetPinned(subject, text(json, "before").equals("on")),
                            actor);
            // Only the overturn is recorded, as for an invitation.
            case "defaults" -> DefaultsRules.replace(state, subject, text(json, "before"));
            case "exclude_worker" -> MotionRules.run(state, new ReadmitWorker(subject), actor);
            case "readmit_worker" ->
                    MotionRules.run(
                            state,
                            new ExcludeWorker(
                                    new Exclusion(
                                            subject,
                                            "the members overturned its readmission",
                                            now)),
                            actor);
            case "issue_key" ->
                    MotionRules.run(state, new RevokeKey(text(json, "key"), now), actor);
            case "revoke_key" -> restoreKey(state, text(json, "key"), actor);
            case "change_tier" -> restoreTier(state, subject, text(json, "before"), actor);
            case "suspend" -> reinstate(state, json);
            case "block_address" ->
                    ModerationRules.apply(state, new Command.UnblockAddress(subject));
            case "notice" ->
                    state.accounts().moderation().notice().equals(text(json, "value"))
                            ? ModerationRules.apply(state, new Command.SetNotice(""))
                            : RuleResult.refuse(
                                    state, Reason.STALE, "this notice is no longer shown");
            case "lockdown" ->
                    state.accounts().moderation().lockdown().isActive()
                            ? ModerationRules.apply(
                                    state, new Command.SetLockdown(Moderation.Lockdown.NONE))
                            : RuleResult.refuse(state, Reason.STALE, "the lockdown has ended");
            case "revoke_node" -> restoreNode(state, json);
            case "appoint" -> MotionRules.recall(state, subject, actor);
            case "create_invitation" -> revokeInvitation(state, subject, now);
            default -> RuleResult.refuse(state, Reason.INVALID, whyIrreversible(json));
        };
    }

    /** The entry must name the account as the record does now, since verifiers compare the two. */
    private static RuleResult restoreTier(
            PoolState state, String subject, String tier, Actor actor) {
        return state.accounts()
                .findByRecordName(subject)
                .filter(account -> account.recordName().equals(subject))
                .map(account ->
                        MotionRules.run(
                                state,
                                new ChangeAccount(
                                        "",
                                        account.name(),
                                        Optional.empty(),
                                        tier,
                                        actor.atMillis()),
                                actor))
                .orElseGet(() ->
                        RuleResult.refuse(
                                state,
                                Reason.STALE,
                                "this guest has since been admitted or deleted"));
    }

    /** Only the overturn is recorded, here and for the other measures against abuse. */
    private static RuleResult reinstate(PoolState state, JsonNode json) {
        List<Account> suspended =
                json.path("accounts")
                        .valueStream()
                        .flatMap(
                                name -> state.accounts().findByRecordName(name.asString()).stream())
                        .filter(account -> !account.suspension().isEmpty())
                        .toList();
        return suspended.isEmpty()
                ? RuleResult.refuse(
                        state, Reason.STALE, "none of these accounts is suspended any more")
                : RuleResult.accept(PeopleRules.reinstate(state, suspended));
    }

    private static String whyIrreversible(JsonNode json) {
        return switch (text(json, "action")) {
            case "republish" ->
                    "the record does not hold a model's earlier sources; ask an operator to publish it again, or propose to withdraw it";
            case "issue_token", "enrol_node" ->
                    "a vote cannot undo a join token or its use; ask an operator to revoke the machine's certificate";
            case "remove_node" -> "its owner removed this machine, and can add it again";
            case "revoke_invitation" -> "a revoked invitation stays revoked; create a new one";
            case "delete_account", "expire_accounts" ->
                    "a deleted account is gone for good; its holder can sign up again";
            case "sign_up", "change_role", "admit_account" ->
                    "a vote cannot undo this change of an account; propose to admit, expel, appoint or recall its holder";
            default ->
                    "this entry is not an operator's action that a vote can undo; propose the change itself";
        };
    }

    /** Only the overturn is recorded: older verifiers reject effects that they do not know. */
    private static RuleResult revokeInvitation(PoolState state, String id, long nowMillis) {
        return state.accounts()
                        .findInvitation(id)
                        .filter(found ->
                                !found.revoked()
                                        && found.usesLeft() > 0
                                        && nowMillis < found.expiresAtMillis())
                        .isPresent()
                ? SignupRules.revoke(state, id)
                : RuleResult.refuse(
                        state,
                        Reason.STALE,
                        "invitation %s is used up, revoked or expired".formatted(id));
    }

    /** A tier that did not exist before is removed. */
    private static List<Setting> previousSettings(JsonNode json) {
        return json.path("before").properties().stream()
                .map(setting -> {
                    String name = setting.getKey();
                    String value = setting.getValue().asString();
                    return value.isEmpty() && name.startsWith("tiers.")
                            ? new Setting(name.substring(0, name.lastIndexOf('.')), "none")
                            : new Setting(name, value);
                })
                .distinct()
                .toList();
    }

    private static RuleResult restoreKey(PoolState state, String keyId, Actor actor) {
        ApiKey key =
                state.accounts().findKey(keyId).filter(found -> !found.isActive()).orElse(null);
        if (key == null) {
            return RuleResult.refuse(
                    state,
                    Reason.NOT_FOUND,
                    "key %s is valid again, or no longer stored".formatted(keyId));
        }
        PoolState next = StateChange.withAccounts(state, state.accounts().with(key.revoked(0)));
        return RuleResult.accept(new ActionRecorder(state, next, actor).operators(next));
    }

    private static RuleResult restoreNode(PoolState state, JsonNode json) {
        Optional<Account> owner = state.accounts().findByRecordName(text(json, "owner"));
        if (json.has("owner")
                && owner.isEmpty()) { // Without an owner, it would count as a member's machine.
            return RuleResult.refuse(state, Reason.STALE, "this machine's account was deleted");
        }
        NodeRecord node =
                new NodeRecord(
                        Role.valueOf(text(json, "role").toUpperCase(Locale.ROOT)),
                        text(json, "subject"),
                        Long.parseLong(text(json, "number")),
                        new Encoded(Base64.getUrlDecoder().decode(text(json, "public_key"))),
                        json.path("joined_at").asLong(),
                        owner.map(Account::id).orElse(""),
                        json.path("foreign_micros").asLong());
        Membership members = state.members();
        SortedMap<String, NodeRecord> nodes = new TreeMap<>(members.nodes());
        if (nodes.putIfAbsent(node.key(), node) != null) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "%s %s has joined again".formatted(node.role().word(), node.id()));
        }
        SortedMap<Long, Long> revoked = new TreeMap<>(members.revoked());
        revoked.remove(node.number());
        return RuleResult.accept(
                StateChange.withMembers(
                        state,
                        new Membership(members.tokens(), nodes, revoked, members.excluded())));
    }

    private static RuleResult cancelReplacement(
            PoolState state, JsonNode json, int index, Actor actor) {
        String accountId =
                state.accounts().findByName(text(json, "member")).map(Account::id).orElse("");
        return state.governance()
                        .member(accountId)
                        .replacement()
                        .filter(pending -> pending.entry() <= index)
                        .isPresent()
                ? RuleResult.accept(SigningKeyRules.cancelReplacement(state, accountId, actor))
                : RuleResult.refuse(
                        state, Reason.STALE, "this key replacement is no longer pending");
    }

    private static String text(JsonNode json, String field) {
        return json.has(field) ? json.get(field).asString() : "";
    }
}
