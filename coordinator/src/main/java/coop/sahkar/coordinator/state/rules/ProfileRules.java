package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.PoolProfile;
import coop.sahkar.governance.Role;
import coop.sahkar.proto.Limits;
import java.util.function.UnaryOperator;

/**
 * State transitions for public names and applications for membership; a pure part of {@link
 * Transition}.
 */
final class ProfileRules {
    private static final String NOT_SUPPORTED =
            "not every coordinator of the pool supports this yet";

    private ProfileRules() {}

    static RuleResult set(PoolState state, Command.SetProfileField command) {
        if (!state.cluster().managesGuests()) {
            return refuse(state, NOT_SUPPORTED);
        }
        return switch (command.field()) {
            case PUBLIC_NAME -> setPublicName(state, command);
            case APPLICATION -> setApplication(state, command);
        };
    }

    private static RuleResult setPublicName(PoolState state, Command.SetProfileField command) {
        String name = command.text();
        if (!PoolProfile.isOneLine(name, DonorProfile.MAX_PUBLIC_NAME_CHARS)) {
            return refuse(
                    state,
                    "a public name is one line of at most %s characters"
                            .formatted(DonorProfile.MAX_PUBLIC_NAME_CHARS));
        }
        if (!name.isEmpty()
                && state.accounts().accounts().values().stream()
                        .filter(other -> !other.id().equals(command.accountId()))
                        .anyMatch(other ->
                                name.equalsIgnoreCase(other.name())
                                        || name.equalsIgnoreCase(other.profile().publicName()))) {
            return refuse(state, "another account has that name; choose a different one");
        }
        return update(state, command.accountId(), profile -> profile.withPublicName(name));
    }

    private static RuleResult setApplication(PoolState state, Command.SetProfileField command) {
        String id = command.accountId();
        if (command.atMillis() == 0) {
            return update(state, id, profile -> profile.withApplication("", 0));
        }
        Account account = state.accounts().accounts().get(id);
        if (account == null || account.role() != Role.GUEST) {
            return refuse(
                    state,
                    "only a guest applies for membership; 'sahkar member' shows whether you have a vote");
        }
        if (state.members().ownedBy(id).stream()
                .noneMatch(node -> state.workers().containsKey(node.id()))) {
            return refuse(
                    state,
                    "only a guest who lends a machine can apply; the page /join has the command for that");
        }
        if (!PoolProfile.isOneLine(command.text(), Limits.MAX_REASON_CHARS)) {
            return refuse(
                    state,
                    "an application is one line of at most %s characters"
                            .formatted(Limits.MAX_REASON_CHARS));
        }
        return update(
                state, id, profile -> profile.withApplication(command.text(), command.atMillis()));
    }

    private static RuleResult update(
            PoolState state, String accountId, UnaryOperator<DonorProfile> change) {
        Account account = state.accounts().accounts().get(accountId);
        if (state.cluster().level() < FeatureLevel.DONORS) {
            return refuse(state, NOT_SUPPORTED);
        }
        if (account == null) {
            return refuse(state, "this account no longer exists");
        }
        return RuleResult.accept(
                StateChange.withAccounts(
                        state,
                        state.accounts()
                                .with(account.withProfile(change.apply(account.profile())))));
    }

    private static RuleResult refuse(PoolState state, String message) {
        return RuleResult.refuse(state, Reason.INVALID, message);
    }
}
