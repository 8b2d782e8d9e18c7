package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Account;
import coop.sahkar.proto.Limits;
import java.util.List;

/**
 * Validates {@code served_by}, the list of accounts whose workers may serve a key or a request.
 *
 * <p>Internally the empty list means "any worker", so no method here ever returns it: a list that
 * names no account is an error.
 */
public final class ServedBy {
    /** The field's name in JSON and protobuf. */
    public static final String FIELD = "served_by";

    private ServedBy() {}

    /**
     * Returns the caller, restricted to those of the requested accounts that it allows already.
     *
     * @throws RefusedException if the list is invalid or no account is left
     */
    public static Caller narrow(PoolState state, Caller caller, List<String> requested) {
        return caller.withServedBy(narrow(state, caller.servedBy(), requested));
    }

    /** Returns the sorted names of the requested accounts that {@code allowed} permits. */
    static List<String> narrow(PoolState state, List<String> allowed, List<String> requested) {
        if (requested.isEmpty() || requested.size() > Limits.MAX_SERVED_BY) {
            throw invalid(
                    "served_by must name 1 to %d accounts; leave it out to allow any worker."
                            .formatted(Limits.MAX_SERVED_BY));
        }
        // An older coordinator would ignore the restriction in a key or a ticket.
        if (state.cluster().level() < FeatureLevel.RECORD) {
            throw invalid(
                    "Not every coordinator of the pool supports served_by yet; upgrade them to this release first, and wait a moment.");
        }
        List<String> names =
                requested.stream()
                        .map(name -> accountName(state, name.strip()))
                        .filter(name -> allowed.isEmpty() || allowed.contains(name))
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

    private static String accountName(PoolState state, String name) {
        if (!name.matches(Account.NAME_REGEX)) {
            throw invalid(
                    "served_by has an empty or invalid account name; write it like asha,bela, or leave it out to allow any worker.");
        }
        if (state.accounts().findByName(name).isEmpty()) {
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
