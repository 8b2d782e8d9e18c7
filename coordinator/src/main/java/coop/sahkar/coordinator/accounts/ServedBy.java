package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.governance.Account;
import coop.sahkar.proto.Limits;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/**
 * Validates {@code served_by}, the list of accounts whose workers may serve a key or a request.
 *
 * <p>Internally the empty list means "the pool's default", so no method here ever returns it: a
 * list that names no account is an error.
 */
public final class ServedBy {
    /** The field's name in JSON and protobuf. */
    public static final String FIELD = "served_by";

    /** The entry for the workers of all members. No account name can match it. */
    public static final String MEMBERS = WorkerStandings.MEMBERS;

    /** The entry for all workers, including those of guests. It never widens a key's list. */
    public static final String ANYONE = WorkerStandings.ANYONE;

    private ServedBy() {}

    /**
     * Returns the caller, restricted to those of the requested accounts that it allows already.
     *
     * @throws RefusedException if the list is invalid or no account is left
     */
    public static Caller narrow(PoolState state, Caller caller, List<String> requested) {
        return caller.withServedBy(narrow(state, caller, caller.forTools().servedBy(), requested));
    }

    /**
     * Returns a new key's list. A guest's names no other account: an error would reveal which
     * exist, and an unchecked entry would reserve its name.
     */
    static List<String> forKey(
            PoolState state, Caller caller, List<String> allowed, List<String> requested) {
        List<String> names = narrow(state, caller, allowed, requested);
        if (!caller.isVouched()
                && !names.stream()
                        .allMatch(name ->
                                allowed.contains(name)
                                        || List.of(MEMBERS, ANYONE, caller.name())
                                                .contains(name))) {
            throw invalid(
                    "served_by of a guest's key takes @members, @anyone or %s; name other accounts in each request."
                            .formatted(caller.name()));
        }
        return names;
    }

    /** Returns the sorted names of the requested accounts that {@code allowed} permits. */
    private static List<String> narrow(
            PoolState state, Caller caller, List<String> allowed, List<String> requested) {
        if (requested.isEmpty() || requested.size() > Limits.MAX_SERVED_BY) {
            throw invalid(
                    "served_by must name 1 to %d accounts; leave it out for the pool's default."
                            .formatted(Limits.MAX_SERVED_BY));
        }

        List<String> names =
                intersect(
                                state,
                                allowed,
                                requested.stream()
                                        .map(name -> entry(state, caller, name.strip()))
                                        .toList())
                        .distinct()
                        .sorted()
                        .toList();
        if (names.isEmpty()) {
            throw invalid(
                    "served_by can only narrow the list that already applies; name at least one of: %s."
                            .formatted(String.join(", ", allowed)));
        }
        return names;
    }

    private static Stream<String> intersect(
            PoolState state, List<String> allowed, List<String> requested) {
        if (allowed.isEmpty() || allowed.contains(ANYONE)) {
            return requested.contains(ANYONE) ? Stream.of(ANYONE) : requested.stream();
        }
        return Stream.concat(requested.stream(), allowed.stream())
                .filter(entry -> covers(state, allowed, entry) && covers(state, requested, entry));
    }

    private static boolean covers(PoolState state, List<String> list, String entry) {
        return list.contains(entry)
                || list.contains(ANYONE)
                || (list.contains(MEMBERS)
                        && state.accounts()
                                .findByName(entry)
                                .filter(account ->
                                        state.accounts().vouchedFor().contains(account.id()))
                                .isPresent());
    }

    private static String entry(PoolState state, Caller caller, String name) {
        if (name.equalsIgnoreCase(MEMBERS) || name.equalsIgnoreCase(ANYONE)) {
            return name.toLowerCase(Locale.ROOT);
        }

        if (!name.matches(Account.NAME_REGEX)) {
            throw invalid(
                    "served_by has an empty or invalid account name; write it like asha,bela, or @members or @anyone, or leave it out for the pool's default.");
        }
        // To others, an unknown name looks like an account without workers.
        if (caller.isVouched() && state.accounts().findByName(name).isEmpty()) {
            throw invalid(
                    "served_by names '%s', but this pool has no such account; check the spelling."
                            .formatted(name));
        }
        return name;
    }

    private static RefusedException invalid(String message) {
        return new RefusedException(Reason.INVALID, message);
    }
}
