package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts;
import coop.sahkar.coordinator.state.rules.RecordEntry.Action;
import java.util.List;
import java.util.Objects;

/**
 * Writes what operators do to people into the public record; a pure part of {@link ActionRecorder}.
 */
record ModerationRecorder(PoolState before, PoolState after, Actor actor) {
    /** Returns the state after an accepted command, with the entry that describes it. */
    PoolState record(Command.OfModeration command) {
        return switch (command) {
            case ManageAccounts manage -> accounts(manage);
            case Command.ExpireGuests _ -> expiry();
            case Command.BlockAddress(var block) ->
                    action(Action.BLOCK_ADDRESS, block.id())
                            .put("reason", block.reason())
                            .put("expires_at", block.untilMillis())
                            .appendTo(after);
            case Command.UnblockAddress(var id) ->
                    action(Action.UNBLOCK_ADDRESS, id).appendTo(after);
            case Command.SetNotice(var text) ->
                    action(Action.NOTICE, "").put("value", text).appendTo(after);
            case Command.SetLockdown(var lockdown) ->
                    lockdown.isActive()
                            ? action(Action.LOCKDOWN, "")
                                    .put("reason", lockdown.reason())
                                    .put("since", lockdown.sinceMillis())
                                    .appendTo(after)
                            : action(Action.END_LOCKDOWN, "").appendTo(after);
            case Command.ReportResponse(var report) -> conviction(report.donors().getFirst());
            case Command.RecoverGuest _ -> after; // A guest's own keys are private.
        };
    }

    private PoolState accounts(ManageAccounts command) {
        Action action =
                switch (command.action()) {
                    case SUSPEND -> Action.SUSPEND;
                    case REINSTATE -> Action.REINSTATE;
                    case ADMIT -> Action.ADMIT_ACCOUNT;
                    case DELETE -> Action.DELETE_ACCOUNT;
                };
        RecordEntry entry = accounts(action, command.accountIds()).put("reason", command.reason());
        return (command.blockUntilMillis() == 0
                        ? entry
                        : entry.put("blocked_until", command.blockUntilMillis()))
                .appendTo(after);
    }

    /** Who has reported whom stays private; only a suspension that follows is recorded. */
    private PoolState conviction(String donor) {
        return Objects.equals(
                        before.accounts().accounts().get(donor),
                        after.accounts().accounts().get(donor))
                ? after
                : accounts(Action.SUSPEND, List.of(donor))
                        .put("reason", ReplayRules.REASON)
                        .appendTo(after);
    }

    private PoolState expiry() {
        List<String> ids =
                before.accounts().accounts().keySet().stream()
                        .filter(id -> !after.accounts().accounts().containsKey(id))
                        .toList();
        return ids.isEmpty() ? after : accounts(Action.EXPIRE_ACCOUNTS, ids).appendTo(after);
    }

    /** The subject is the only account, or else their number. */
    private RecordEntry accounts(Action action, List<String> ids) {
        List<String> names = ids.stream().map(before.accounts()::recordNameOf).toList();
        return action(action, names.size() == 1 ? names.getFirst() : Integer.toString(names.size()))
                .putTexts("accounts", names);
    }

    /** A guest who deletes their account is named as before. */
    private RecordEntry action(Action action, String subject) {
        return RecordEntry.action(action, subject, before, actor);
    }
}
