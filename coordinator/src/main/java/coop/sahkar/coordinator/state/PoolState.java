package coop.sahkar.coordinator.state;

import coop.sahkar.base.ModelNames;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.ProposalRegistry;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.tls.Role;
import java.security.PublicKey;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The replicated state. Immutable; only {@code Transition} produces the next one. Maps are sorted,
 * so that every coordinator iterates over them in the same order.
 *
 * @param policy the active policy
 * @param workers every registered worker, online or not, by id
 * @param models every published model, by id
 * @param placement the active placement
 * @param ticketKeys the keys that sign session tickets, by key id
 * @param accounts accounts, API keys and limits
 * @param ledger credits earned and spent
 * @param cluster the coordinators and the feature level
 * @param members enrolled nodes and join tokens
 * @param assembly proposals and voting rules
 * @param governance the public record and the members
 * @param dashboard the pool's totals, events and labels
 * @param recent the last {@code Transition.MAX_RECENT} applied commands at most, oldest first; a
 *     duplicate gets its result from here and is not applied again
 */
public record PoolState(
        Policy policy,
        SortedMap<String, WorkerRecord> workers,
        SortedMap<String, ModelRecord> models,
        Placement placement,
        SortedMap<String, TicketKeyRecord> ticketKeys,
        AccountRegistry accounts,
        Ledger ledger,
        Cluster cluster,
        Membership members,
        ProposalRegistry assembly,
        Governance governance,
        DashboardState dashboard,
        List<AppliedCommand> recent) {

    /** The state of a new pool. */
    public static final PoolState EMPTY =
            new PoolState(
                    Policy.INITIAL,
                    new TreeMap<>(),
                    new TreeMap<>(),
                    Placement.EMPTY,
                    new TreeMap<>(),
                    AccountRegistry.EMPTY,
                    Ledger.EMPTY,
                    Cluster.EMPTY,
                    Membership.EMPTY,
                    ProposalRegistry.EMPTY,
                    Governance.EMPTY,
                    DashboardState.EMPTY,
                    List.of());

    public PoolState {
        workers = Collections.unmodifiableSortedMap(new TreeMap<>(workers));
        models = Collections.unmodifiableSortedMap(new TreeMap<>(models));
        ticketKeys = Collections.unmodifiableSortedMap(new TreeMap<>(ticketKeys));
        recent = List.copyOf(recent);
    }

    /** Whether only votes admit members, appoint operators, and publish or withdraw models. */
    public boolean membersGovern() {
        return governance.hasRecord() && assembly.rules().membersDecide();
    }

    /** Whether the leader audits workers. */
    public boolean auditsWorkers() {
        return policy.auditIntervalMillis() > 0 && cluster.level() >= FeatureLevel.AUDITS;
    }

    /** Returns all configurable settings with their current values. */
    public PolicySettings settings() {
        return new PolicySettings(policy, accounts.access(), assembly.rules());
    }

    /**
     * Returns the ledger account credited for a worker's work; an excluded worker's credit goes to
     * the commons.
     */
    public String accountOf(String workerId) {
        if (members.excluded().containsKey(workerId)) {
            return AccountName.COMMONS;
        }
        WorkerRecord worker = workers.get(workerId);
        String claimed = worker == null ? "" : worker.owner();
        return AccountName.ofWorker(
                workerId, ownerOf(workerId).map(Account::recordName).orElse(claimed));
    }

    /**
     * Returns the ledger account that pays for a caller. The commons pays for visitors, and for new
     * guests once half of the ledger's places are taken, so that members and donors find one.
     */
    public String payerOf(String accountId) {
        Account account = accounts.accounts().get(accountId);
        boolean crowdedOut =
                account != null
                        && account.guest().pseudonymous()
                        && ledger.accounts().size() >= Ledger.MAX_ACCOUNTS / 2
                        && !ledger.accounts().containsKey(accountId);
        return account == null || crowdedOut ? AccountName.COMMONS : account.recordName();
    }

    /**
     * Returns the guests' accounts, without those that were given a member's key or have had a
     * vote.
     */
    public List<Account> guests() {
        Set<String> vouchedFor = accounts.vouchedFor();
        return accounts.accounts().values().stream()
                .filter(account ->
                        account.role() == coop.sahkar.governance.Role.GUEST
                                && !vouchedFor.contains(account.id())
                                && !governance.members().containsKey(account.id()))
                .toList();
    }

    /** Whether the pool has guests, or anyone can become one at this Unix time. */
    public boolean admitsGuests(long nowMillis) {
        return accounts.access().openSignup()
                || !guests().isEmpty()
                || accounts.invitations().values().stream()
                        .filter(link -> link.role() == coop.sahkar.governance.Role.GUEST)
                        .anyMatch(link -> link.state(accounts, nowMillis) == Invitation.State.OPEN);
    }

    /**
     * Returns the name of the account whose join token enrolled a worker. It overrides any owner
     * that the worker claims.
     */
    public Optional<String> verifiedOwner(String workerId) {
        return ownerOf(workerId).map(Account::name);
    }

    public Optional<Account> ownerOf(String workerId) {
        return Optional.ofNullable(members.nodes().get(NodeRecord.key(Role.WORKER, workerId)))
                .map(node -> accounts.accounts().get(node.owner()));
    }

    /**
     * Returns the public key that verifies tickets and coordinator passes with this key id; null if
     * unknown.
     *
     * @throws IllegalArgumentException if the stored key is not an Ed25519 key
     */
    public @Nullable PublicKey ticketKey(String keyId) {
        TicketKeyRecord key = ticketKeys.get(keyId);
        return key == null ? null : Tickets.publicKey(key.publicKey().bytes());
    }

    /**
     * Returns a session's maximum positions: the model's training context, capped by its own
     * setting or else by the policy. A replacement is loaded with the setting that it will inherit.
     */
    public int contextLength(ModelRecord model) {
        int own =
                model.contextTokens() > 0
                        ? model.contextTokens()
                        : predecessor(model).map(ModelRecord::contextTokens).orElse(0);
        int limit = own > 0 ? own : policy.maxSessionPositions();
        return Math.min(limit, model.manifest().contextLength());
    }

    /** Returns the model that has a name. */
    public Optional<ModelRecord> nameHolder(String name) {
        return models.values().stream()
                .filter(model -> model.phase().hasName() && model.manifest().name().equals(name))
                .findFirst();
    }

    /** Returns the model whose name this one is about to take. */
    public Optional<ModelRecord> predecessor(ModelRecord model) {
        return model.phase() == PublicationPhase.REPLACING
                ? nameHolder(model.manifest().name())
                : Optional.empty();
    }

    /** Returns the models that match {@code idOrName}: none, one, or several with the same name. */
    public List<ModelRecord> modelsNamed(String idOrName) {
        ModelRecord exact = models.get(idOrName);
        if (exact != null) {
            return List.of(exact);
        }
        return ModelNames.match(
                idOrName, models.values(), ModelRecord::id, model -> model.phase().hasName());
    }

    /**
     * Returns the Unix time at which a model's keep-alive ends, within the policy's limit; 0 if it
     * has none.
     */
    public long expiresAtMillis(ModelRecord model) {
        ModelUsage usage = model.usage();
        long minMillis = 1_000L * accounts.access().models().minKeepAliveSeconds();
        return model.pinned() || usage.keepAliveMillis() == ModelUsage.NO_KEEP_ALIVE
                ? 0
                : usage.usedAtMillis() + Math.max(minMillis, usage.keepAliveMillis());
    }

    /** True if this proposal lets its model take the name of another. */
    public boolean isAdoptedAsReplacement(String proposalId) {
        Proposal proposal = assembly.proposals().get(proposalId);
        return proposal != null && proposal.motion().kind() == Motion.Kind.REPLACE;
    }

    /**
     * True if a model keeps its memory whatever else is requested. A pin yields to the model's
     * replacement, and to the requests that still wait for the model that it has replaced.
     */
    public boolean staysLoaded(ModelRecord model, long unixMillis) {
        return model.pinned()
                && models.values().stream()
                        .filter(other -> other.manifest().name().equals(model.manifest().name()))
                        .filter(other -> !other.id().equals(model.id()))
                        .noneMatch(other ->
                                other.phase() == PublicationPhase.REPLACING
                                        || (other.phase() == PublicationPhase.REPLACED
                                                && Math.abs(
                                                                unixMillis
                                                                        - other.usage()
                                                                                .usedAtMillis())
                                                        < ModelUsage.WAIT_LEASE_MILLIS));
    }

    /** Returns the name under which members know a worker's machine, or else its id. */
    public String machineName(String workerId) {
        WorkerRecord worker = workers.get(workerId);
        return worker == null || worker.name().isEmpty() ? workerId : worker.name();
    }
}
