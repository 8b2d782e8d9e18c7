package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.RegisterSigningKey;
import coop.sahkar.coordinator.state.command.Command.SubmitStatement;
import coop.sahkar.coordinator.state.rules.RecordEntry.EntryType;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Member.Replacement;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * State transitions for members' signing keys and the statements they sign; a pure part of {@link
 * Transition}.
 */
public final class SigningKeyRules {
    private SigningKeyRules() {}

    /** A statement whose signature is valid, and what the record shows as proof. */
    record Signed(
            Account account,
            Statement statement,
            String signature,
            SigningKey signer,
            long atMillis) {
        RecordEntry prove(RecordEntry entry) {
            return entry.put("statement", statement.text())
                    .put("signer", signer.id())
                    .put("signature", signature);
        }

        RecordEntry entry(EntryType type) {
            return RecordEntry.of(type, atMillis).put("member", account.name());
        }
    }

    /** Returns why a statement would be refused. Called before the command is proposed. */
    public static Optional<Refusal> validate(PoolState state, SubmitStatement submit) {
        return Optional.ofNullable(submit(state, submit).refusal());
    }

    static RuleResult submit(PoolState state, SubmitStatement submit) {
        Statement statement;
        try {
            statement = Statement.parse(submit.statement());
        } catch (IllegalArgumentException e) {
            return RuleResult.refuse(state, Reason.INVALID, String.valueOf(e.getMessage()));
        }
        if (!statement.pool().equals(state.governance().poolId())) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "this statement was signed for another pool");
        }
        Optional<Signed> signed = verify(state, statement, submit);
        if (signed.isEmpty()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "no signing key of %s made this signature; sign on a registered device, or see 'sahkar member --help'"
                            .formatted(statement.member()));
        }
        String accountId = signed.get().account().id();
        Member member = state.governance().member(accountId);
        if (statement.sequence() <= member.sequence()) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "this statement was used or overtaken; sign a new one with a sequence number above %s"
                            .formatted(member.sequence()));
        }
        Optional<String> problem = DeviceRules.check(state, signed.get(), submit.kind());
        if (problem.isPresent()) {
            return RuleResult.refuse(state, Reason.INVALID, problem.get());
        }
        // Any valid signature shows that the member's keys are not lost.
        PoolState next =
                cancelReplacement(
                        with(state, accountId, member.withSequence(statement.sequence())),
                        accountId,
                        new Actor(accountId, "", "", submit.atMillis()));
        RuleResult result = apply(next, signed.get());
        return result.refusal() == null
                ? result.then(
                        after -> DeviceRules.afterStatement(after, signed.get(), submit.kind()))
                : new RuleResult(state, result.refusal());
    }

    private static Optional<Signed> verify(
            PoolState state, Statement statement, SubmitStatement submit) {
        return state.accounts()
                .findByName(statement.member())
                .flatMap(account ->
                        state.governance()
                                .member(account.id())
                                .signer(submit.statement(), submit.signature())
                                .map(key ->
                                        new Signed(
                                                account,
                                                statement,
                                                submit.signature(),
                                                key,
                                                submit.atMillis())));
    }

    private static RuleResult apply(PoolState state, Signed signed) {
        return switch (signed.statement().content()) {
            case Statement.Ballot ballot -> VoteRules.vote(state, ballot, signed);
            case Statement.AddDevice add -> addDevice(state, signed, add.key());
            case Statement.RemoveDevice remove -> removeDevice(state, signed, remove.deviceId());
            case Statement.NewApiKey key -> DeviceRules.signIn(state, signed, key.keyHash());
            case Statement.CancelReplacement _ -> RuleResult.accept(state);
        };
    }

    private static RuleResult addDevice(PoolState state, Signed signed, SigningKey key) {
        Member member = state.governance().member(signed.account().id());
        if (member.devices().contains(key)) {
            return RuleResult.refuse(state, Reason.INVALID, "this device is registered already");
        }
        if (member.devices().size() >= Member.MAX_DEVICES) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "a member has at most %s devices; remove one first"
                            .formatted(Member.MAX_DEVICES));
        }
        List<SigningKey> devices =
                Stream.concat(member.devices().stream(), Stream.of(key)).toList();
        return RuleResult.accept(
                signed.prove(describe(signed.entry(EntryType.DEVICE_ADDED), key))
                        .appendTo(with(state, signed.account().id(), member.withDevices(devices))));
    }

    private static RuleResult removeDevice(PoolState state, Signed signed, String deviceId) {
        Member member = state.governance().member(signed.account().id());
        List<SigningKey> devices =
                member.devices().stream().filter(key -> !key.id().equals(deviceId)).toList();
        if (devices.size() == member.devices().size()) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "this member has no such device");
        }
        if (devices.stream()
                .allMatch(key -> member.labels().kindOf(key) == DeviceLabels.Kind.LINK)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "this is the member's only device; add another before you remove it");
        }
        return RuleResult.accept(
                signed.prove(signed.entry(EntryType.DEVICE_REMOVED).put("device", deviceId))
                        .appendTo(with(state, signed.account().id(), member.withDevices(devices))));
    }

    static RuleResult register(PoolState state, RegisterSigningKey register) {
        ApiKey apiKey =
                state.accounts().findKey(register.apiKeyId()).filter(ApiKey::isActive).orElse(null);
        Account account =
                apiKey == null ? null : state.accounts().accounts().get(apiKey.accountId());
        if (apiKey == null || account == null || !apiKey.roleFor(account).votes()) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "only a member's API key registers a signing key");
        }
        Member member = state.governance().member(account.id());
        if (register.replace()) {
            return requestReplacement(state, apiKey, register);
        }
        if (!member.devices().isEmpty() || !apiKey.isOwn()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    (member.devices().isEmpty()
                                    ? "another account issued this API key, so it registers no signing key; use a key of your own"
                                    : "this member has a signing key already; approve the new device on a registered one")
                            + ", or replace lost keys with 'sahkar member replace', which takes %s days"
                                    .formatted(Member.REPLACEMENT_WAIT.toDays()));
        }
        if (DeviceRules.isBelowAccountRole(state, account, apiKey)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "this account is an operator; register its signing key with its operator key");
        }
        return RuleResult.accept(
                addFirstDevice(state, account.id(), register.key(), register.atMillis()));
    }

    private static RuleResult requestReplacement(
            PoolState state, ApiKey apiKey, RegisterSigningKey register) {
        String accountId = apiKey.accountId();
        Member member = state.governance().member(accountId);
        boolean approvals = state.cluster().hasMemberRights();
        Replacement pending = member.replacement().orElse(null);
        if (approvals && pending != null && !KeyApprovalRules.mayDisplace(state, apiKey, pending)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "another replacement is pending, and an API key that another account issued cannot override it; use a key of your own, or ask a member to run 'sahkar vote propose --overturn %s'"
                            .formatted(pending.entry()));
        }
        long effectiveAt = register.atMillis() + Member.REPLACEMENT_WAIT.toMillis();
        Replacement replacement =
                new Replacement(
                        register.key(),
                        effectiveAt,
                        state.governance().record().size(),
                        approvals ? apiKey.id() : "",
                        List.of(),
                        false);
        PoolState next =
                describe(
                                RecordEntry.of(EntryType.REPLACEMENT_REQUESTED, register.atMillis())
                                        .put("member", state.accounts().nameOf(accountId)),
                                register.key())
                        .put("effective_at", effectiveAt)
                        .put("key_issued_by", state.accounts().nameOf(apiKey.issuedBy()))
                        .appendTo(
                                with(
                                        state,
                                        accountId,
                                        member.withReplacement(Optional.of(replacement))));
        return RuleResult.accept(
                approvals
                        ? KeyApprovalRules.requireApproval(
                                next, accountId, apiKey.allIssuers(), register.atMillis())
                        : next);
    }

    static PoolState addFirstDevice(
            PoolState before, String accountId, SigningKey key, long atMillis) {
        PoolState state =
                cancelReplacement(before, accountId, new Actor(accountId, "", "", atMillis));
        Member member = state.governance().member(accountId);
        return describe(
                        RecordEntry.of(EntryType.DEVICE_ADDED, atMillis)
                                .put("member", state.accounts().nameOf(accountId)),
                        key)
                .appendTo(
                        with(
                                state,
                                accountId,
                                member.withDevices(List.of(key))
                                        .withLabels(
                                                DeviceRules.dated(
                                                        state, member.labels(), key, atMillis))));
    }

    static PoolState cancelReplacement(PoolState state, String accountId, Actor actor) {
        Member member = state.governance().member(accountId);
        return member.replacement().isEmpty()
                ? state
                : RecordEntry.of(EntryType.REPLACEMENT_CANCELLED, state, actor)
                        .put("member", state.accounts().nameOf(accountId))
                        .appendTo(with(state, accountId, member.withReplacement(Optional.empty())));
    }

    /** Returns the replacements that need no further wait or approval, by account id. */
    static SortedMap<String, Replacement> dueReplacements(PoolState state, long nowMillis) {
        SortedMap<String, Replacement> due = new TreeMap<>();
        state.governance()
                .members()
                .forEach((id, member) ->
                        member.replacement()
                                .filter(pending -> pending.effectiveAtMillis() <= nowMillis)
                                .filter(pending -> !pending.needsApproval())
                                .ifPresent(pending -> due.put(id, pending)));
        return due;
    }

    static PoolState completeReplacements(PoolState before, long atMillis) {
        PoolState state = before;
        for (Map.Entry<String, Replacement> due : dueReplacements(before, atMillis).entrySet()) {
            SigningKey key = due.getValue().key();
            Member replaced =
                    state.governance()
                            .member(due.getKey())
                            .replacedBy(key, state.governance().record().size());
            state =
                    RecordEntry.of(EntryType.REPLACEMENT_COMPLETED, atMillis)
                            .put("member", state.accounts().nameOf(due.getKey()))
                            .put("device", key.id())
                            .appendTo(with(state, due.getKey(), replaced));
        }
        return state;
    }

    private static RecordEntry describe(RecordEntry entry, SigningKey key) {
        return entry.put("device", key.id()).put("public_key", key.encoded());
    }

    static PoolState with(PoolState state, String accountId, Member member) {
        return StateChange.withGovernance(state, state.governance().withMember(accountId, member));
    }
}
