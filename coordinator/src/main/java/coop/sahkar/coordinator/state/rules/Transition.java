package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.AppliedCommand;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.Act;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.AddTicketKey;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.AdvanceRecord;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.Barrier;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.CreateInvitation;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetCoordinator;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.IssueToken;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RecordDayUsage;
import coop.sahkar.coordinator.state.command.Command.RegisterSigningKey;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeInvitation;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.coordinator.state.command.Command.SubmitStatement;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The single entry point for changing the replicated state, for both new and replayed commands. A
 * pure function: no clock, randomness or I/O. A command is accepted or refused atomically, and a
 * refusal is a value, because an exception here would stop the coordinator.
 */
public final class Transition {
    /** Allows 10,000 online workers plus headroom for churn. */
    public static final int MAX_WORKERS = 12_000;

    public static final int MAX_MODELS = 1000;

    /** Each coordinator has one ticket signing key. */
    public static final int MAX_TICKET_KEYS = 64;

    /** The number of applied commands remembered for deduplication. */
    public static final int MAX_RECENT = 1024;

    private static final int MAX_KEY_BYTES = 1024;

    private Transition() {}

    /** Applies one command. */
    public static Outcome apply(PoolState state, LoggedCommand logged) {
        if (logged.command() instanceof Barrier) {
            return new Outcome(
                    state, null); // Not recorded, since barriers would evict real commands.
        }
        for (AppliedCommand earlier : state.recent()) {
            if (earlier.id().equals(logged.id())) {
                return new Outcome(state, earlier.refusal());
            }
        }
        RuleResult result =
                state.governance().hasRecord()
                        ? applyAndRecord(state, logged)
                        : applyBeforeRecord(state, logged);
        PoolState upgraded = KeyApprovalRules.upgrade(state, result.state(), logged.atMillis());
        PoolState next = recordApplied(upgraded, new AppliedCommand(logged.id(), result.refusal()));
        return new Outcome(next, result.refusal());
    }

    private static RuleResult applyBeforeRecord(PoolState state, LoggedCommand logged) {
        boolean needsRecord =
                switch (logged.command()) {
                    case SubmitStatement _,
                            RegisterSigningKey _,
                            AdvanceRecord _,
                            Command.ClaimCredits _ ->
                            true;
                    case OpenProposal open -> !open.proposal().motion().equals(Motion.POLICY);
                    default -> false;
                };
        if (needsRecord) {
            return RuleResult.refuse(state, Reason.INVALID, "the pool has no public record yet");
        }
        boolean newPool = state.cluster().level() == FeatureLevel.NONE;
        return dispatch(state, logged.command(), logged.index())
                .then(next ->
                        next.cluster().level() < FeatureLevel.RECORD
                                ? next
                                : RecordRules.start(next, logged.id(), newPool, logged.atMillis()));
    }

    private static RuleResult applyAndRecord(PoolState state, LoggedCommand logged) {
        Act act =
                logged.command() instanceof Act given
                        ? given
                        : new Act(Actor.system(logged.atMillis()), logged.command());
        RuleResult result = dispatch(state, act.command(), logged.index());
        if (result.refusal() != null) {
            return result;
        }
        Optional<Refusal> refusal =
                AuthorityRules.check(state, result.state(), act.command(), act.actor());
        if (refusal.isPresent()) {
            return new RuleResult(state, refusal.get());
        }
        PoolState next =
                new ActionRecorder(state, result.state(), act.actor()).record(act.command());
        if (act.command() instanceof RevokeKey
                || act.command() instanceof ChangeAccount
                || act.command() instanceof PutAccount) {
            next = RecallRules.afterCommand(state, next, act.actor().atMillis());
        }
        next =
                switch (act.command()) {
                    case SignUp signUp when SignupRules.isNewGuest(result.state(), signUp) -> next;
                    case Command.ManageAccounts _,
                            AddKey _,
                            RevokeKey _,
                            SignUp _,
                            ChangeAccount _,
                            PutAccount _,
                            CloseProposal _,
                            AdvanceRecord _ ->
                            ElectorateRules.followKeys(next, act.actor().atMillis());
                    default -> next;
                };
        if (act.command() instanceof CloseProposal
                || act.command() instanceof Command.ManageAccounts) {
            next = GuestRules.afterAdmissions(next, act.actor().atMillis());
        }
        return RecordRules.isOverfull(next)
                ? RuleResult.refuse(
                        state,
                        Reason.FULL,
                        "the public record has reached its limit of %s MiB"
                                .formatted(RecordRules.MAX_BYTES >> 20))
                : RuleResult.accept(next);
    }

    static RuleResult dispatch(PoolState state, Command command, long index) {
        return switch (command) {
            case RegisterWorker register -> registerWorker(state, register.worker());
            case ForgetWorker forget -> forgetWorker(state, forget.workerId());
            case PublishModel publish -> publishModel(state, publish);
            case CompletePublication complete -> PublicationRules.complete(state, complete);
            case SetPinned set -> OnDemandRules.pin(state, set);
            case UseModel use -> OnDemandRules.use(state, use);
            case WithdrawModel withdraw -> withdrawModel(state, withdraw.modelId());
            case ScheduleWithdrawal notice -> WithdrawalRules.schedule(state, notice);
            case SetDraftModel set -> DraftModelRules.set(state, set);
            case SetContextLength set -> ContextLengthRules.set(state, set);
            case Command.ChangeDefaults change -> DefaultsRules.change(state, change);
            case AdoptPlacement adopt -> adoptPlacement(state, adopt.placement());
            case AddTicketKey add -> addTicketKey(state, add.key());
            case SetPolicy set ->
                    PolicyRules.unlessMembersDecide(
                            state, RuleResult.accept(StateChange.withPolicy(state, set.policy())));
            case ChangePolicy change -> PolicyRules.change(state, change);
            case Barrier _ -> RuleResult.accept(state);
            case IssueToken issue -> MembershipRules.issue(state, issue);
            case EnrolNode enrol -> MembershipRules.enrol(state, enrol);
            case RevokeNode revoke -> MembershipRules.revoke(state, revoke);
            case ExcludeWorker exclude -> ExclusionRules.exclude(state, exclude.exclusion());
            case ReadmitWorker readmit -> ExclusionRules.readmit(state, readmit.workerId());
            case OpenProposal open -> RecordRules.open(state, open);
            case CastVote vote -> VoteRules.vote(state, vote);
            case CloseProposal close -> VoteRules.close(state, close, index);
            case SubmitStatement submit -> SigningKeyRules.submit(state, submit);
            case Command.NameDevice name -> DeviceRules.name(state, name);
            case RegisterSigningKey register -> SigningKeyRules.register(state, register);
            case AdvanceRecord advance -> RecordRules.advance(state, advance.atMillis());
            case Command.SealRecord seal -> RecordRules.seal(state, seal);
            case Command.ClaimCredits claim -> ClaimRules.claim(state, claim.workerId());
            case Act _ ->
                    RuleResult.refuse(state, Reason.INVALID, "this command cannot name an actor");
            case PutAccount put -> AccountRules.putAccount(state, put.account());
            case ChangeAccount change -> AccountRules.changeAccount(state, change);
            case CreateInvitation create -> SignupRules.create(state, create.invitation());
            case RevokeInvitation revoke -> SignupRules.revoke(state, revoke.id());
            case SignUp signUp -> SignupRules.signUp(state, signUp);
            case Command.OfModeration moderation -> ModerationRules.apply(state, moderation);
            case Command.SetProfileField set -> ProfileRules.set(state, set);
            case AddKey add -> AccountRules.addKey(state, add.key());
            case RevokeKey revokeKey ->
                    AccountRules.revokeKey(state, revokeKey.keyId(), revokeKey.atMillis());
            case RecordDayUsage usage -> AccountRules.recordDayUsage(state, usage.usage());
            case SetAccess set ->
                    PolicyRules.unlessMembersDecide(
                            state, AccountRules.setAccess(state, set.access()));
            case PostUsage post -> UsageRules.post(state, post.batch());
            case Command.RecordEvents events -> DashboardRules.record(state, events);
            case AnnounceCoordinator announce ->
                    ClusterRules.announce(state, announce.coordinator());
            case ForgetCoordinator forget -> ClusterRules.forget(state, forget.id());
            case RaiseLevel raise -> ClusterRules.raise(state, raise.level());
        };
    }

    private static RuleResult registerWorker(PoolState state, WorkerRecord worker) {
        boolean known = state.workers().containsKey(worker.id());
        if (!known && state.workers().size() >= MAX_WORKERS) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "the pool knows %s workers already and takes no more".formatted(MAX_WORKERS));
        }
        SortedMap<String, WorkerRecord> workers = new TreeMap<>(state.workers());
        workers.put(worker.id(), worker);
        return RuleResult.accept(StateChange.withWorkers(state, workers));
    }

    private static RuleResult forgetWorker(PoolState state, String workerId) {
        if (!state.workers().containsKey(workerId)) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "no worker is called " + workerId);
        }
        if (!state.placement().of(workerId).isEmpty()) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "worker %s still has a part in the placement".formatted(workerId));
        }
        SortedMap<String, WorkerRecord> workers = new TreeMap<>(state.workers());
        workers.remove(workerId);
        return RuleResult.accept(StateChange.withWorkers(state, workers));
    }

    private static RuleResult publishModel(PoolState state, PublishModel publish) {
        Optional<String> error =
                ManifestRules.validate(publish.manifest(), state.cluster().level())
                        .or(() -> validatePublishOptions(publish));
        if (error.isPresent()) {
            return RuleResult.refuse(state, Reason.INVALID, error.get());
        }
        String id = publish.manifest().id();
        ModelRecord known = state.models().get(id);
        if (known == null && state.models().size() >= MAX_MODELS) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "the pool holds %s models already; withdraw one first".formatted(MAX_MODELS));
        }
        if (known != null && !known.manifest().equals(publish.manifest())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    id + " is published already with another manifest; one of the two is wrong");
        }
        ModelRecord record =
                known != null
                        ? known.republished(publish.sources(), publish.minStages())
                        : new ModelRecord(
                                        publish.manifest(),
                                        publish.sources(),
                                        publish.minStages(),
                                        publish.atMillis())
                                .withDefaults(DefaultsRules.initial(state));
        return PublicationRules.publish(state, record, publish);
    }

    private static Optional<String> validatePublishOptions(PublishModel publish) {
        if (publish.minStages() < 0 || publish.minStages() > Limits.MAX_STAGES) {
            return Optional.of(
                    "min_stages is %s but must lie between 0 and %s"
                            .formatted(publish.minStages(), Limits.MAX_STAGES));
        }
        if (publish.sources().isEmpty() || publish.sources().size() > ModelRecord.MAX_SOURCES) {
            return Optional.of(
                    "a model needs 1 to %s sources where its bytes can be had, not %s"
                            .formatted(ModelRecord.MAX_SOURCES, publish.sources().size()));
        }
        for (String source : publish.sources()) {
            if (source.length() > Limits.MAX_ENDPOINT
                    || !source.matches("(https?|sahkar)://[^\\s/]+.*")) {
                String truncated = source.substring(0, Math.min(80, source.length()));
                return Optional.of(
                        "the source \"%s\" is not an http, https or sahkar address"
                                .formatted(truncated));
            }
        }
        return Optional.empty();
    }

    private static RuleResult withdrawModel(PoolState state, String modelId) {
        if (!state.models().containsKey(modelId)) {
            return RuleResult.refuse(
                    state, Reason.NOT_FOUND, "no model %s is published".formatted(modelId));
        }
        SortedMap<String, ModelRecord> models = new TreeMap<>(state.models());
        models.remove(modelId);
        return RuleResult.accept(
                StateChange.withModels(
                        state, DraftModelRules.clearDraftModel(state, modelId, models)));
    }

    private static RuleResult adoptPlacement(PoolState state, Placement placement) {
        Placement current = state.placement();
        if (placement.parent() != current.generation()
                || placement.generation() != current.generation() + 1) {
            return RuleResult.refuse(
                    state,
                    Reason.STALE,
                    "placement %s was made from %s, but %s is in force; plan again"
                            .formatted(
                                    placement.generation(),
                                    placement.parent(),
                                    current.generation()));
        }
        Optional<Refusal> error = PlacementRules.validate(state, placement);
        if (error.isPresent()) {
            return new RuleResult(state, error.get());
        }
        return RuleResult.accept(StateChange.withPlacement(state, placement));
    }

    private static RuleResult addTicketKey(PoolState state, TicketKeyRecord key) {
        int bytes = key.publicKey().bytes().length;
        if (key.keyId().isEmpty()
                || key.keyId().length() > Limits.MAX_WORKER_ID
                || bytes == 0
                || bytes > MAX_KEY_BYTES) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "a ticket key needs an id and its bytes");
        }
        SortedMap<String, TicketKeyRecord> keys = new TreeMap<>(state.ticketKeys());
        TicketKeyRecord known = keys.putIfAbsent(key.keyId(), key);
        if (known != null && !known.equals(key)) {
            return RuleResult.refuse(
                    state, Reason.INVALID, "another key is called %s".formatted(key.keyId()));
        }
        if (keys.size() > MAX_TICKET_KEYS && state.cluster().hasMemberRights()) {
            // Every former coordinator and every restore has left a key behind.
            SortedSet<String> unused = new TreeSet<>(state.ticketKeys().keySet());
            state.cluster().coordinators().values().forEach(c -> unused.remove(c.ticketKeyId()));
            keys.remove(unused.first());
        }
        if (keys.size() > MAX_TICKET_KEYS) {
            return RuleResult.refuse(
                    state, Reason.FULL, "the pool has %s ticket keys".formatted(MAX_TICKET_KEYS));
        }
        return RuleResult.accept(StateChange.withTicketKeys(state, keys));
    }

    private static PoolState recordApplied(PoolState state, AppliedCommand applied) {
        List<AppliedCommand> recent = new ArrayList<>(state.recent());
        recent.add(applied);
        int excess = Math.max(0, recent.size() - MAX_RECENT);
        return StateChange.withRecent(state, recent.subList(excess, recent.size()));
    }
}
