package coop.sahkar.coordinator.state;

import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.AccountName;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What follows for workers from their proven owners: which are strangers, whom they may serve, and
 * which inherit the exclusion of another machine. A guest's machines all do, and a member's if they
 * joined later.
 */
public final class WorkerStandings {
    /** The entry of a {@code served_by} list for all workers that are not strangers. */
    public static final String MEMBERS = "@members";

    /** The entry of a {@code served_by} list for all workers. */
    public static final String ANYONE = "@anyone";

    private final AccountRegistry accounts;
    private final Membership members;
    private final Set<String> operators;
    private final Set<String> friends;

    /**
     * Whether a worker that is not enrolled may be a guest's, whose certificate was just revoked.
     */
    private final boolean needsEnrolment;

    /** By account id, the exclusions of its machines. */
    private final Map<String, List<Exclusion>> byOwner = new TreeMap<>();

    public WorkerStandings(PoolState state) {
        accounts = state.accounts();
        members = state.members();
        operators = accounts.withActiveKey(Role.OPERATOR);
        friends = accounts.vouchedFor();
        needsEnrolment =
                (accounts.access().guests().needConsent()
                                || accounts.accounts().values().stream()
                                        .anyMatch(one -> one.role() == Role.GUEST))
                        && members.nodes().values().stream()
                                .anyMatch(node ->
                                        node.role() == coop.sahkar.proto.tls.Role.COORDINATOR);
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

    private @Nullable NodeRecord enrolment(String workerId) {
        return members.nodes().get(NodeRecord.key(coop.sahkar.proto.tls.Role.WORKER, workerId));
    }

    private Optional<NodeRecord> node(String workerId) {
        return Optional.ofNullable(enrolment(workerId)).filter(node -> !node.owner().isEmpty());
    }

    private Optional<Account> account(String workerId) {
        return owner(workerId).map(id -> accounts.accounts().get(id));
    }

    /** Returns the id of the account whose join token enrolled a worker. */
    public Optional<String> owner(String workerId) {
        return node(workerId).map(NodeRecord::owner);
    }

    /** True for the worker of an account that is neither a member nor an operator. */
    public boolean isStranger(String workerId) {
        NodeRecord node = enrolment(workerId);
        return node == null
                ? needsEnrolment
                : !node.owner().isEmpty() && !friends.contains(node.owner());
    }

    /**
     * Identifies a worker's donor in a report: the owner's id, or else the worker's own account.
     */
    public String donor(String workerId) {
        return owner(workerId).orElse(AccountName.ofWorker(workerId, ""));
    }

    /**
     * True if a {@code served_by} list lets a worker serve. Only the account whose join token
     * enrolled it counts, never the owner that it declares.
     *
     * @param servedBy account names, {@link #MEMBERS} and {@link #ANYONE}. The empty list allows no
     *     stranger if guests need consent, and else every worker
     */
    public boolean allows(List<String> servedBy, String workerId) {
        if (isLockedOut(workerId)) {
            return false;
        }
        if (allowsAll(servedBy)) {
            return true;
        }
        return (allowsAllMembers(servedBy) && !isStranger(workerId))
                || account(workerId).filter(owner -> servedBy.contains(owner.name())).isPresent();
    }

    /** True if a {@code served_by} list lets the workers of all members serve. */
    public static boolean allowsAllMembers(List<String> servedBy) {
        return servedBy.isEmpty() || servedBy.contains(MEMBERS) || servedBy.contains(ANYONE);
    }

    /** True if a {@code served_by} list can match a stranger. */
    public boolean allowsGuests(List<String> servedBy) {
        return allowsAll(servedBy)
                || servedBy.stream()
                        .filter(name -> !name.equals(MEMBERS))
                        .flatMap(name -> accounts.findByName(name).stream())
                        .anyMatch(account -> !friends.contains(account.id()));
    }

    private boolean allowsAll(List<String> servedBy) {
        return servedBy.isEmpty()
                ? !accounts.access().guests().needConsent()
                : servedBy.contains(ANYONE);
    }

    /** True if the lockdown covers a worker. It stays connected, without layers or requests. */
    public boolean isLockedOut(String workerId) {
        Moderation.Lockdown lockdown = accounts.moderation().lockdown();
        return lockdown.isActive()
                && isStranger(workerId)
                && node(workerId).map(node -> lockdown.covers(node.joinedAtMillis())).orElse(true);
    }

    /** Returns why a worker's owner is suspended. */
    public Optional<String> suspension(String workerId) {
        return account(workerId).map(Account::suspension).filter(reason -> !reason.isEmpty());
    }

    /**
     * Returns the workers whose reports count for the pool: the members', or all if there are none.
     */
    public List<String> preferMembers(Collection<String> workerIds) {
        List<String> ofMembers = workerIds.stream().filter(id -> !isStranger(id)).toList();
        return ofMembers.isEmpty() ? List.copyOf(workerIds) : ofMembers;
    }

    private Stream<Exclusion> inherited(String workerId) {
        return node(workerId).filter(node -> !operators.contains(node.owner())).stream()
                .flatMap(node ->
                        byOwner.getOrDefault(node.owner(), List.of()).stream()
                                .filter(other ->
                                        isStranger(workerId)
                                                || other.atMillis() <= node.joinedAtMillis()));
    }

    /**
     * Returns why a worker is refused: an exclusion of one of its owner's machines, or a
     * suspension.
     */
    public Optional<Exclusion> refusal(String workerId) {
        return exclusion(workerId)
                .or(() ->
                        suspension(workerId)
                                .map(reason ->
                                        new Exclusion(
                                                workerId,
                                                "its account is suspended: " + reason,
                                                0)));
    }

    /** Returns a worker's own exclusion, or else one that it inherits; no quarantine. */
    public Optional<Exclusion> exclusion(String workerId) {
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
