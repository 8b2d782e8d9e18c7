package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.time.Time;
import java.time.Duration;

/**
 * Lets an account's holder choose a public name, and a guest apply for membership. Throws and
 * blocks like {@link AccountService}.
 */
public final class ProfileService extends AdminServiceBase {
    private static final int MAX_CHANGES_PER_HOUR = 20;

    private final AttemptLimiter changes;

    public ProfileService(AccountService accounts, Time time) {
        super(accounts.log, accounts.random, accounts.unixMillis);
        this.changes =
                new AttemptLimiter(
                        MAX_CHANGES_PER_HOUR,
                        Duration.ofHours(1),
                        "changes to this account",
                        time::monotonicMillis);
    }

    /** Sets the caller's public name; a blank one removes it. */
    public void setPublicName(Caller caller, String name) {
        change(
                caller,
                new Command.SetPublicName(caller.account(), ModerationService.oneLine(name)));
    }

    /** Files the caller's application, or replaces it. */
    public void apply(Caller caller, String text) {
        change(
                caller,
                new Command.SetApplication(
                        caller.account(), ModerationService.oneLine(text), unixMillis.getAsLong()));
    }

    public void withdrawApplication(Caller caller) {
        change(caller, new Command.SetApplication(caller.account(), "", 0));
    }

    private void change(Caller caller, Command command) {
        changes.acquire(caller.account());
        act(caller, command);
    }
}
