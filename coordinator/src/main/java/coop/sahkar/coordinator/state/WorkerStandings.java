package coop.sahkar.coordinator.state;

import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Role;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * What follows for workers from their proven owners: which are strangers, and which inherit the
 * exclusion of another machine. A guest's machines all do, and a member's if they joined later.
 */
public final class WorkerStandings {
    private final AccountRegistry accounts;
    private final Membership members;
    private final Set<String> operators;
    private final Set<String> friends;

    /** By account id, the exclusions of its machines. */
    private final Map<String, List<Exclusion>> byOwner = new TreeMap<>();

    public WorkerStandings(PoolState state) {
        accounts = state.accounts();
        members = state.members();
        operators = accounts.withActiveKey(Role.OPERATOR);
        friends = accounts.withActiveKey(Role.MEMBER);
        friends.addAll(operators);
        members.excluded()
                .forEach((id, exclusion) ->
                        owner(id)
                                .ifPresent(owner ->
                                        byOwner.computeIfAbsent(owner, _ -> new ArrayList<>())
                                                .add(exclusion)));
    }

    /** True if these standings also hold for another state. */
    @SuppressWarnings("ReferenceEquality")
    public boolean holdFor(PoolState state) {
        return accounts == state.accounts() && members == state.members();
    }

    private Optional<NodeRecord> node(String workerId) {
        return Optional.ofNullable(
                        members.nodes()
                                .get(NodeRecord.key(coop.sahkar.proto.tls.Role.WORKER, workerId)))
                .filter(node -> !node.owner().isEmpty());
    }

    /** Returns the id of the account whose join token enrolled a worker. */
    public Optional<String> owner(String workerId) {
        return node(workerId).map(NodeRecord::owner);
    }

    /** True for the worker of an account that is neither a member nor an operator. */
    public boolean isStranger(String workerId) {
        return owner(workerId).filter(owner -> !friends.contains(owner)).isPresent();
    }

    private Stream<Exclusion> inherited(String workerId) {
        return node(workerId).filter(node -> !operators.contains(node.owner())).stream()
                .flatMap(node ->
                        byOwner.getOrDefault(node.owner(), List.of()).stream()
                                .filter(other ->
                                        isStranger(workerId)
                                                || other.atMillis() <= node.joinedAtMillis()));
    }

    /** Returns the exclusion, of this worker or another of its owner, for which it is refused. */
    public Optional<Exclusion> refusal(String workerId) {
        return Stream.concat(
                        Stream.ofNullable(members.excluded().get(workerId)), inherited(workerId))
                .filter(exclusion -> !exclusion.isQuarantine())
                .findFirst();
    }

    public Optional<Exclusion> quarantine(String workerId) {
        return Optional.ofNullable(members.excluded().get(workerId))
                .filter(Exclusion::isQuarantine);
    }

    /** True if a worker must pass a check before it gets its first layers. */
    public boolean needsFirstCheck(String workerId) {
        return isStranger(workerId) || inherited(workerId).findAny().isPresent();
    }
}
