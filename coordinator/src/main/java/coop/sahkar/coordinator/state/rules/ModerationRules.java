package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Moderation.AddressBlock;
import coop.sahkar.governance.Moderation.Report;
import coop.sahkar.governance.PoolProfile;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * State transitions for the notice, the lockdown, address blocks and reports; a pure part of {@link
 * Transition}.
 */
public final class ModerationRules {
    /** At the limit, the block that ends first is dropped. */
    public static final int MAX_BLOCKS = 10_000;

    /** At the limit, the oldest report is dropped. */
    public static final int MAX_REPORTS = 5_000;

    /** A response's repairs can involve more donors than a route has stages. */
    public static final int MAX_DONORS_PER_REPORT = 64;

    private ModerationRules() {}

    static RuleResult apply(PoolState state, Command.OfModeration command) {
        if (!state.cluster().managesGuests()) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "not every coordinator of the pool supports this yet");
        }
        Moderation moderation = state.accounts().moderation();
        return switch (command) {
            case Command.ManageAccounts manage -> PeopleRules.manage(state, manage);
            case Command.ExpireGuests expire ->
                    RuleResult.accept(GuestRules.expire(state, expire.atMillis()));
            case Command.RecoverGuest recover -> RecoveryRules.recover(state, recover);
            case Command.BlockAddress(var block) ->
                    requireReason(state, block.reason())
                            .then(next -> block(next, List.of(block), block.atMillis()));
            case Command.UnblockAddress(var id) -> unblock(state, id);
            case Command.SetNotice(var text) ->
                    PoolProfile.isOneLine(text, Limits.MAX_REASON_CHARS)
                            ? RuleResult.accept(with(state, moderation.withNotice(text)))
                            : RuleResult.refuse(
                                    state,
                                    Reason.INVALID,
                                    "a notice is one line of at most %s characters"
                                            .formatted(Limits.MAX_REASON_CHARS));
            case Command.SetLockdown(var lockdown) ->
                    (lockdown.isActive()
                                    ? requireReason(state, lockdown.reason())
                                    : RuleResult.accept(state))
                            .then(next -> with(next, moderation.withLockdown(lockdown)));
            case Command.ReportResponse(var report) -> report(state, report);
        };
    }

    /**
     * Starts a lockdown of all guests in a pool that has lost changes, which may have included
     * suspensions. A pool that admits no guests is returned unchanged.
     */
    public static PoolState holdGuests(PoolState state, String reason, long atMillis) {
        if (!state.admitsGuests(atMillis)) {
            return state;
        }
        Moderation.Lockdown lockdown = new Moderation.Lockdown(0, reason);
        PoolState held = with(state, state.accounts().moderation().withLockdown(lockdown));
        return state.governance().hasRecord()
                ? new ModerationRecorder(state, held, new Actor(Actor.HOST, "", "", atMillis))
                        .record(new Command.SetLockdown(lockdown))
                : held;
    }

    /** Accepts the unchanged state if a reason can be shown to those affected. */
    static RuleResult requireReason(PoolState state, String reason) {
        return !reason.isBlank() && PoolProfile.isOneLine(reason, Limits.MAX_REASON_CHARS)
                ? RuleResult.accept(state)
                : RuleResult.refuse(
                        state,
                        Reason.INVALID,
                        "give a reason, which those affected will read, in one line of at most %s characters"
                                .formatted(Limits.MAX_REASON_CHARS));
    }

    static PoolState block(PoolState state, List<AddressBlock> added, long nowMillis) {
        Moderation moderation = state.accounts().moderation();
        SortedMap<String, AddressBlock> blocks = new TreeMap<>(moderation.blocks());
        for (AddressBlock block : added) {
            AddressBlock old = blocks.get(block.hash());
            blocks.put(
                    block.hash(),
                    old != null
                                    && old.untilMillis() > nowMillis
                                    && state.cluster().hasAccountSafety()
                            ? combine(old, block)
                            : block);
        }
        blocks.values().removeIf(block -> block.untilMillis() <= nowMillis);
        blocks.values().stream()
                .sorted(Comparator.comparingLong(AddressBlock::untilMillis))
                .limit(Math.max(0, blocks.size() - MAX_BLOCKS))
                .toList()
                .forEach(block -> blocks.remove(block.hash()));
        return with(state, moderation.withBlocks(blocks));
    }

    /** A second block of a network neither shortens the first, nor spares those whom it stops. */
    private static AddressBlock combine(AddressBlock old, AddressBlock added) {
        return new AddressBlock(
                old.hash(),
                old.prefixBits(),
                old.network(),
                old.reason().equals(PeopleRules.AFTER_DELETION) ? old.reason() : added.reason(),
                old.atMillis(),
                Math.max(old.untilMillis(), added.untilMillis()));
    }

    /** Keeps the reports of accounts that are about to be deleted, under their names. */
    static PoolState keepReports(PoolState state, List<Account> deleted) {
        Map<String, String> successors = new TreeMap<>();
        for (Account account : deleted) {
            successors.put(
                    account.id(),
                    new Moderation.DeletedDonor(account.name(), account.guest().networkHash())
                            .text());
        }
        Moderation moderation = state.accounts().moderation();
        return with(
                state,
                moderation.withReports(
                        moderation.reports().stream()
                                .map(report ->
                                        new Report(
                                                report.id(),
                                                report.reporter(),
                                                report.category(),
                                                report.donors().stream()
                                                        .map(id -> successors.getOrDefault(id, id))
                                                        .toList(),
                                                report.atMillis()))
                                .toList()));
    }

    /** Lifts the blocks that a test selects. */
    static PoolState unblock(PoolState state, Predicate<AddressBlock> chosen) {
        SortedMap<String, AddressBlock> blocks =
                new TreeMap<>(state.accounts().moderation().blocks());
        return blocks.values().removeIf(chosen)
                ? with(state, state.accounts().moderation().withBlocks(blocks))
                : state;
    }

    private static RuleResult unblock(PoolState state, String id) {
        return state.accounts().moderation().blocks().values().stream()
                        .anyMatch(block -> block.id().equals(id))
                ? RuleResult.accept(unblock(state, block -> block.id().equals(id)))
                : RuleResult.refuse(
                        state,
                        Reason.NOT_FOUND,
                        "there is no such address block; 'sahkar people blocks' lists them");
    }

    /** A second report of a response replaces the first. */
    private static RuleResult report(PoolState state, Report report) {
        if (report.donors().isEmpty() || report.donors().size() > MAX_DONORS_PER_REPORT) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a report names 1 to %s donors".formatted(MAX_DONORS_PER_REPORT));
        }
        if (report.category().isFinding() && !state.cluster().replaysResponses()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "not every coordinator of the pool supports replays yet");
        }
        Moderation moderation = state.accounts().moderation();
        List<Report> reports = new ArrayList<>(moderation.reports());
        reports.removeIf(old -> old.id().equals(report.id()));
        reports.add(report);
        PoolState next =
                with(
                        state,
                        moderation.withReports(
                                reports.subList(
                                        Math.max(0, reports.size() - MAX_REPORTS),
                                        reports.size())));
        return RuleResult.accept(
                ReplayRules.convicted(next, report)
                        .map(account -> ReplayRules.suspend(next, account))
                        .orElse(next));
    }

    /** Drops the expired blocks and reports. */
    static PoolState expire(PoolState before, long nowMillis) {
        PoolState state = unblock(before, block -> block.untilMillis() <= nowMillis);
        Moderation moderation = state.accounts().moderation();
        return with(
                state,
                moderation.withReports(
                        moderation.reports().stream()
                                .filter(report -> !report.isExpired(nowMillis))
                                .toList()));
    }

    static PoolState with(PoolState state, Moderation moderation) {
        return moderation.equals(state.accounts().moderation())
                ? state
                : StateChange.withAccounts(state, state.accounts().with(moderation));
    }
}
