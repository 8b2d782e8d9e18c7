package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Handles members' proposals and votes, and operators' worker exclusions. Throws and blocks like
 * {@link AccountService}.
 */
public final class AssemblyService extends AdminServiceBase {
    private static final int PROPOSAL_ID_LENGTH = 6;

    /** Retries are needed because the leader may adopt another placement concurrently. */
    private static final int MAX_PLACEMENT_ATTEMPTS = 8;

    AssemblyService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
    }

    /**
     * Excludes a worker from the pool.
     *
     * @param reason shown to its donor and to other users
     */
    public void exclude(Caller caller, String workerId, String reason) {
        requireWorkerAdmin(caller);
        propose(new ExcludeWorker(new Exclusion(workerId, reason, unixMillis.getAsLong())));
    }

    /** Readmits an excluded worker. */
    public void readmit(Caller caller, String workerId) {
        requireWorkerAdmin(caller);
        propose(new ReadmitWorker(workerId));
    }

    /**
     * Forgets a worker that will not return, so that the pool stops waiting for shards that only it
     * held. If it does return, it counts as a new worker with the shards on its disk.
     *
     * @param online whether the worker is currently online
     */
    public void forget(Caller caller, String workerId, boolean online) {
        requireWorkerAdmin(caller);
        if (online) {
            throw new RefusedException(
                    Reason.INVALID,
                    "Worker %s is online; stop it first ('sahkar drain' on its machine), or exclude it with 'sahkar workers exclude %s'."
                            .formatted(workerId, workerId));
        }
        for (int i = 1; !log.state().placement().of(workerId).isEmpty(); i++) {
            Placement current = log.state().placement();
            SortedMap<String, List<AssignedShard>> others = new TreeMap<>(current.assignments());
            others.remove(workerId);
            Placement next = new Placement(current.generation() + 1, current.generation(), others);
            Optional<Refusal> refusal = log.propose(new AdoptPlacement(next));
            if (refusal.isPresent() && (i == MAX_PLACEMENT_ATTEMPTS || !isStale(refusal.get()))) {
                throw new RefusedException(Reason.CONFLICT, refusal.get().message() + ".");
            }
        }
        propose(new ForgetWorker(workerId));
    }

    private static boolean isStale(Refusal refusal) {
        return refusal.reason() == Refusal.Reason.STALE;
    }

    private void requireWorkerAdmin(Caller caller) {
        if (!caller.isOperator()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator excludes or readmits workers; %s."
                            .formatted(describeCaller(caller)));
        }
        requireFeatureLevel(FeatureLevel.AUDITS);
    }

    /**
     * Proposes a policy change to the members.
     *
     * @param rationale a short rationale
     * @param requested the new values, in user syntax
     */
    public Proposal propose(Caller caller, String rationale, List<Change> requested) {
        requireFeatureLevel(FeatureLevel.VOTES);
        requireVoter(caller);
        requested.forEach(
                change -> requireFeatureLevel(FeatureLevel.requiredForSetting(change.name())));
        List<Change> changes =
                requested.stream()
                        .map(change ->
                                new Change(
                                        change.name(),
                                        PolicySettings.normalize(change.name(), change.value())))
                        .toList();
        Proposal proposal =
                new Proposal(
                        "p-" + randomId().substring(0, PROPOSAL_ID_LENGTH),
                        caller.account(),
                        rationale,
                        changes,
                        unixMillis.getAsLong(),
                        log.state().assembly().rules(),
                        new TreeMap<>(),
                        Optional.empty());
        propose(new OpenProposal(proposal));
        return proposal;
    }

    /** Casts a vote, replacing the caller's earlier one. */
    public Proposal vote(Caller caller, String proposalId, boolean inFavour) {
        requireFeatureLevel(FeatureLevel.VOTES);
        requireVoter(caller);
        propose(new CastVote(proposalId, caller.account(), inFavour, unixMillis.getAsLong()));
        return Objects.requireNonNull(log.state().assembly().proposals().get(proposalId));
    }

    private static void requireVoter(Caller caller) {
        if (!caller.canVote()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only members can vote, each with their own key (SAHKAR_API_KEY); %s."
                            .formatted(describeCaller(caller)));
        }
    }

    /** Lists open and recently decided proposals, newest first. */
    public List<Proposal> proposals() {
        return log.state().assembly().proposals().values().stream()
                .sorted(Comparator.comparingLong(Proposal::openedAtMillis).reversed())
                .toList();
    }

    /** Returns the accounts that are currently eligible to vote on a proposal. */
    public SortedSet<String> voters(Proposal proposal) {
        return VoteRules.eligibleVoters(log.state(), proposal.openedAtMillis());
    }
}
