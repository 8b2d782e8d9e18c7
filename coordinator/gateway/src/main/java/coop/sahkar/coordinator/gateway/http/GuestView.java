package coop.sahkar.coordinator.gateway.http;

import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.tls.Role;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * What a guest sees by name although visitors do not.
 *
 * @param account the guest's account name
 * @param workers the ids of the workers that joined with the guest's tokens
 */
public record GuestView(String account, Set<String> workers) {
    /** Returns the view of an account, by id. */
    public static GuestView of(PoolState state, String accountId) {
        return new GuestView(
                state.accounts().nameOf(accountId),
                state.members().nodes().values().stream()
                        .filter(node ->
                                node.role() == Role.WORKER && node.owner().equals(accountId))
                        .map(NodeRecord::id)
                        .collect(Collectors.toUnmodifiableSet()));
    }
}
