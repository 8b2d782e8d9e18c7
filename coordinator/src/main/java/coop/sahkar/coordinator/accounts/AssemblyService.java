package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.accounts.AccountService.Reason;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.WorkerRemoval;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.record.MissingSegmentException;
import coop.sahkar.governance.record.ProvenEntry;
import coop.sahkar.governance.record.RecordReader;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Handles members' proposals and votes, and operators' worker exclusions. Throws and blocks like
 * {@link AccountService}.
 */
public final class AssemblyService extends AdminServiceBase {
    private static final int PROPOSAL_ID_LENGTH = 6;

    private final MemberService members;

    AssemblyService(MemberService members) {
        super(members.log, members.random, members.unixMillis);
        this.members = members;
    }

    /**
     * Excludes a worker from the pool.
     *
     * @param reason shown to its donor and to other users
     */
    public void exclude(Caller caller, String workerId, String reason) {
        act(caller, new ExcludeWorker(new Exclusion(workerId, reason, unixMillis.getAsLong())));
    }

    /** Readmits an excluded worker. */
    public void readmit(Caller caller, String workerId) {
        act(caller, new ReadmitWorker(workerId));
    }

    /**
     * Forgets a worker that will not return, so that the pool stops waiting for shards that only it
     * held. If it does return, it counts as a new worker with the shards on its disk.
     *
     * @param online whether the worker is currently online
     */
    public void forget(Caller caller, String workerId, boolean online) {
        if (online) {
            throw new RefusedException(
                    Reason.INVALID,
                    "Worker %s is online; stop it first ('sahkar drain' on its machine), or exclude it with 'sahkar workers exclude %s'."
                            .formatted(workerId, workerId));
        }
        WorkerRemoval.unassign(log, workerId)
                .ifPresent(refusal -> {
                    throw new RefusedException(Reason.CONFLICT, refusal.message() + ".");
                });
        act(caller, new ForgetWorker(workerId));
    }

    /**
     * Opens a proposal.
     *
     * @param rationale a short rationale
     * @param requested for a change of the policy, the new values in user syntax
     */
    public Proposal propose(
            Caller caller, String rationale, Motion motion, List<Change> requested) {

        List<Change> changes =
                withDefaults(
                                requested.stream()
                                        .map(change -> new Setting(change.name(), change.value()))
                                        .toList())
                        .stream()
                        .map(setting -> new Change(setting.name(), setting.value()))
                        .toList();
        changes.forEach(change -> requireValidAlias(change.name(), change.value()));
        Proposal proposal =
                new Proposal(
                        "p-" + randomId().substring(0, PROPOSAL_ID_LENGTH),
                        caller.account(),
                        rationale,
                        changes,
                        unixMillis.getAsLong(),
                        log.state().assembly().rules(),
                        new TreeMap<>(),
                        Optional.empty(),
                        normalize(motion),
                        Optional.empty());
        members.countWrite(caller);
        propose(new OpenProposal(proposal, proveOverturned(proposal.motion())));
        return log.state().assembly().proposals().getOrDefault(proposal.id(), proposal);
    }

    /**
     * Reads the entry that a motion overturns, since the state machine cannot once it is sealed.
     */
    private Optional<ProvenEntry> proveOverturned(Motion motion) {
        PoolState state = log.state();
        RecordReader record = new RecordReader(state.governance().record(), log.segments());
        try {
            return RecordRules.overturnedEntry(motion)
                    .filter(index -> index < record.size())
                    .map(record::prove);
        } catch (MissingSegmentException e) {
            throw new LogUnavailableException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Accepts subjects as people type them: lists with spaces, a model's name, an entry as #12. */
    private Motion normalize(Motion motion) {
        String subject = motion.subject().strip();
        List<ModelRecord> models = log.state().modelsNamed(subject);
        return new Motion(
                motion.kind(),
                switch (motion.kind()) {
                    case ADMIT ->
                            Arrays.stream(subject.split("[,;\\s]+", -1))
                                    .filter(name -> !name.isEmpty())
                                    .map(this::accountName)
                                    .collect(Collectors.joining(","));
                    case EXPEL, APPOINT, RECALL -> accountName(subject);
                    case PUBLISH, REPLACE, WITHDRAW ->
                            models.size() == 1 ? models.getFirst().id() : subject;
                    case OVERTURN -> subject.replaceFirst("^#", "");
                    case APPROVE_KEY -> keyToApprove(subject);
                    case POLICY -> subject;
                });
    }

    /** Completes a member's name with the device id of their pending replacement. */
    private String keyToApprove(String typed) {
        String[] parts = typed.split("[:\\s]+", 2);
        String name = accountName(parts[0]);
        PoolState state = log.latest();
        return KeyApproval.subject(
                name,
                parts.length > 1
                        ? parts[1].toLowerCase(Locale.ROOT)
                        : state.accounts()
                                .findByName(name)
                                .flatMap(account ->
                                        state.governance().member(account.id()).replacement())
                                .map(pending -> pending.key().id())
                                .orElse(""));
    }

    private String accountName(String typed) {
        return log.state().accounts().findByName(typed).isPresent()
                ? typed
                : AccountNames.normalize(typed);
    }

    /** Casts the vote of a member who has no signing key, replacing their earlier one. */
    public Proposal vote(Caller caller, String proposalId, boolean inFavour) {
        members.countWrite(caller);
        propose(new CastVote(proposalId, caller.account(), inFavour, unixMillis.getAsLong()));
        return Objects.requireNonNull(log.state().assembly().proposals().get(proposalId));
    }

    /** Lists open and recently decided proposals, newest first. */
    public List<Proposal> proposals() {
        return log.state().assembly().proposals().values().stream()
                .sorted(Comparator.comparingLong(Proposal::openedAtMillis).reversed())
                .toList();
    }

    /** Returns the accounts whose votes count for an open proposal. */
    public SortedSet<String> voters(Proposal proposal) {
        return VoteRules.electorate(log.state(), proposal);
    }

    /** Whether the caller can vote on a proposal: with a signing key, or else with this API key. */
    public boolean mayVote(Caller caller, Proposal proposal) {
        PoolState state = log.state();
        return proposal.isOpen()
                && caller.canVote()
                && VoteRules.mayVote(state, proposal, caller.account())
                && (caller.hasOwnKey()
                        || !state.governance().member(caller.account()).devices().isEmpty());
    }
}
