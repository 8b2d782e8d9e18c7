package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.Role;
import java.util.List;
import java.util.Optional;

/**
 * Selects the accounts that meet all its conditions. An empty one holds for every account.
 *
 * @param search a part of any name that a person goes by, or of a machine's
 * @param network the id of a sign-up network, or an IP address in it
 * @param sinceMillis the earliest Unix time of the sign-up
 * @param untilMillis the latest one
 * @param except names or ids
 */
public record PeopleFilter(
        String search,
        Optional<Role> role,
        List<State> states,
        String invitation,
        String network,
        long sinceMillis,
        long untilMillis,
        List<String> except) {
    /** What holds for an account; several may. */
    public enum State {
        /** It is neither suspended nor locked out. */
        ACTIVE,
        SUSPENDED,
        /** The lockdown covers it. */
        LOCKED_OUT,
        APPLICANT,
        REPORTED
    }

    /** Selects the accounts that an invitation has created. */
    public static PeopleFilter invited(String invitation) {
        return new PeopleFilter(
                "", Optional.empty(), List.of(), invitation, "", 0, Long.MAX_VALUE, List.of());
    }

    /** Selects the guests who signed up at or after a Unix time. */
    public static PeopleFilter guestsSince(long millis) {
        return new PeopleFilter(
                "", Optional.of(Role.GUEST), List.of(), "", "", millis, Long.MAX_VALUE, List.of());
    }

    /** True if this action also revokes the filter's invitation. */
    boolean revokesInvitation(Kind action) {
        return !invitation.isEmpty() && (action == Kind.SUSPEND || action == Kind.DELETE);
    }
}
