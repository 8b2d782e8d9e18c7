package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.Command.CastVote;
import coop.sahkar.coordinator.state.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.Command.ForgetWorker;
import coop.sahkar.coordinator.state.Command.OpenProposal;
import coop.sahkar.coordinator.state.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.coordinator.state.VoteRules;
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
 * Takes proposals and votes of members, and excludes workers for operators. Throws and waits like
 * {@link AccountService}.
 */
public final class AssemblyService extends AdminServiceBase {
    private static final int PROPOSAL_DIGITS = 6;

    /** The leader may adopt another placement at the same moment. */
    private static final int PLACEMENT_TRIES = 8;

    AssemblyService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
    }

    /**
     * Keeps a worker out of the pool.
     *
     * @param reason why, as its donor and others will read it
     */
    public void exclude(Caller caller, String workerId, String reason) {
        mindsWorkers(caller);
        propose(new ExcludeWorker(new Exclusion(workerId, reason, unixMillis.getAsLong())));
    }

    /** Lets an excluded worker in again. */
    public void readmit(Caller caller, String workerId) {
        mindsWorkers(caller);
        propose(new ReadmitWorker(workerId));
    }

    /**
     * Forgets a worker that will not come back. What it alone held is not waited for any more; if
     * it does come back, it is new, with what lies on its disk.
     *
     * @param here whether it is here now
     */
    public void forget(Caller caller, String workerId, boolean here) {
        mindsWorkers(caller);
        if (here) {
            throw new RefusedException(
                    Reason.WRONG,
                    "Worker %s is here; end it first ('sahkar drain' on its machine), or keep it out with 'sahkar workers exclude %s'."
                            .formatted(workerId, workerId));
        }
        for (int i = 1; !log.state().placement().of(workerId).isEmpty(); i++) {
            Placement now = log.state().placement();
            SortedMap<String, List<AssignedShard>> others = new TreeMap<>(now.assignments());
            others.remove(workerId);
            Placement next = new Placement(now.generation() + 1, now.generation(), others);
            Optional<Refusal> refusal = log.propose(new AdoptPlacement(next));
            if (refusal.isPresent() && (i == PLACEMENT_TRIES || !overtaken(refusal.get()))) {
                throw new RefusedException(Reason.OVERTAKEN, refusal.get().message() + ".");
            }
        }
        propose(new ForgetWorker(workerId));
    }

    private static boolean overtaken(Refusal refusal) {
        return refusal.reason() == Refusal.Reason.STALE;
    }

    private void mindsWorkers(Caller caller) {
        if (!caller.operator()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator excludes workers or lets them in again; %s."
                            .formatted(who(caller)));
        }
        require(FeatureLevel.AUDITS);
    }

    /**
     * Proposes a change of the policy to the members.
     *
     * @param why in a sentence or two
     * @param written values as people write them
     */
    public Proposal propose(Caller caller, String why, List<Change> written) {
        require(FeatureLevel.VOTES);
        mayVote(caller);
        List<Change> changes =
                written.stream()
                        .map(one ->
                                new Change(
                                        one.name(), PolicySettings.plain(one.name(), one.value())))
                        .toList();
        Proposal proposal =
                new Proposal(
                        "p-" + id().substring(0, PROPOSAL_DIGITS),
                        caller.account(),
                        why,
                        changes,
                        unixMillis.getAsLong(),
                        log.state().assembly().rules(),
                        new TreeMap<>(),
                        Optional.empty());
        propose(new OpenProposal(proposal));
        return proposal;
    }

    /** Votes, or votes otherwise than before. */
    public Proposal vote(Caller caller, String proposalId, boolean inFavour) {
        require(FeatureLevel.VOTES);
        mayVote(caller);
        propose(new CastVote(proposalId, caller.account(), inFavour, unixMillis.getAsLong()));
        return Objects.requireNonNull(log.state().assembly().proposals().get(proposalId));
    }

    private static void mayVote(Caller caller) {
        if (!caller.ownsKeys()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Members vote, each with a key of their own (SAHKAR_API_KEY); %s."
                            .formatted(who(caller)));
        }
    }

    /** What members vote on, and what they decided lately, newest first. */
    public List<Proposal> proposals() {
        return log.state().assembly().proposals().values().stream()
                .sorted(Comparator.comparingLong(Proposal::openedAtMillis).reversed())
                .toList();
    }

    /** The accounts that have a vote on a proposal now. */
    public SortedSet<String> voters(Proposal proposal) {
        return VoteRules.members(log.state(), proposal.openedAtMillis());
    }
}
