package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.governance.AccountIndex;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.DonorProfile.Field;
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

    /**
     * Sets or replaces a field of the caller's profile. A blank text removes one that is not dated.
     */
    public void set(Caller caller, Field field, String text) {
        changes.acquire(caller.account());
        if (field == Field.PUBLIC_NAME && !text.isBlank() && canPassForAnother(caller, text)) {
            throw new AccountService.RefusedException(
                    AccountService.Reason.INVALID,
                    "That name is reserved, or another account has one like it; choose a different one.");
        }
        long atMillis = field.isDated() ? unixMillis.getAsLong() : 0;
        act(
                caller,
                new Command.SetProfileField(
                        caller.account(), field, ModerationService.oneLine(text), atMillis));
    }

    private boolean canPassForAnother(Caller caller, String name) {
        AccountRegistry registry = log.latest().accounts();
        return AccountNames.resemblesPublicName(registry, name, caller.account())
                || AccountNames.readings(name).stream()
                        .anyMatch(reading ->
                                SignupRules.reservedNames(caller.isOperator())
                                                .map(AccountIndex::skeleton)
                                                .anyMatch(reading::equals)
                                        || registry.index().idsResembling(reading).stream()
                                                .anyMatch(id -> !id.equals(caller.account())));
    }

    public void remove(Caller caller, Field field) {
        changes.acquire(caller.account());
        act(caller, new Command.SetProfileField(caller.account(), field, "", 0));
    }
}
