package coop.sahkar.coordinator.audit;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.audit.LayerCheck.Verdict;
import coop.sahkar.coordinator.audit.LayerCheck.Witness;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardKey;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Has witnesses check the workers, and quarantines and readmits them. A worker with shards is
 * checked through one of them. One on probation or in quarantine has none, and computes layers on
 * its CPU as a witness does. With audits off, only workers in quarantine are checked.
 *
 * <p>Deterministic: no threads, clock or log. It belongs to one term of a leader. Quarantines and
 * the placement are replicated; losing the rest costs only further checks.
 */
public final class LayerAuditor {
    private static final Logger LOG = LoggerFactory.getLogger(LayerAuditor.class);

    /**
     * Checks of serving shards and of other workers each have this many places, and guests' have
     * their own.
     */
    private static final int MAX_OPEN_CHECKS = 32;

    /** A task may take this long, plus the download of its layers over a slow link. */
    private static final long TASK_MILLIS = 10 * 60_000;

    private static final long SLOW_BYTES_PER_MILLI = 500;
    private static final int PASSES_TO_RETURN = 3;

    /**
     * After this many consecutive checks, a guest is quarantined if it declined them, and otherwise
     * doubtful if it passed none.
     */
    private static final int MAX_EVADED_CHECKS = 3;

    /**
     * After a setback, or a task that it has declined, a worker waits up to this many intervals.
     */
    private static final int MAX_RETRY_INTERVALS = 8;

    /**
     * At most one in this many workers is excluded automatically, though a first exclusion is
     * always allowed. If more seem faulty, the cause is probably elsewhere.
     */
    private static final int WORKERS_PER_EXCLUSION = 4;

    private static final String SELF_TEST = "a self-test";

    /** A reason enters the public record, so a worker cannot choose its words. */
    private static final Pattern SELF_TEST_FINDING =
            Pattern.compile(
                    SELF_TEST
                            + " against (?:the CPU|its earlier results) found (?:NaN or infinite values|a difference of \\d{1,3} %) in layer (\\d{1,4}) of (.*)");

    private final Liveness liveness;
    private final CheckBoard board;
    private final AuditCounts counts;
    private final RandomGenerator random;
    private final Map<String, CheckedWorker> workers = new TreeMap<>();
    private final AccountTrust trust = new AccountTrust();
    private final WitnessSelector selector;

    /** By the subject's id, oldest first. */
    private final SequencedMap<String, LayerCheck> checks = new LinkedHashMap<>();

    private final List<Pending> pending = new ArrayList<>();
    private final List<Command> commands = new ArrayList<>();
    private PoolState state = PoolState.EMPTY;
    private long now;
    private long unixMillis;
    private long interval;

    private record Pending(
            CheckedWorker worker, LayerCheck check, CheckBoard.Task task, long deadlineMillis) {}

    public LayerAuditor(Liveness liveness, AuditCounts counts, RandomGenerator random) {
        this.liveness = liveness;
        this.board = liveness.checks();
        this.counts = counts;
        this.random = random;
        this.selector = new WitnessSelector(workers, board, random);
    }

    /** Reads the board, posts the next tasks there, and returns the commands to propose. */
    public List<Command> tick(PoolState newState, long newUnixMillis) {
        state = newState;
        now = liveness.clockMillis();
        unixMillis = newUnixMillis;
        interval = (state.auditsWorkers() ? state.policy() : Policy.DEFAULT).auditIntervalMillis();
        commands.clear();
        observe();
        selector.update(state, now);
        board.takeSelfTestFailures().forEach(this::onSelfTestFailure);
        pending.removeIf(this::collect);
        for (boolean ofGuests :
                List.of(false, true)) { // members' checks get the free witnesses first
            checks.values().removeIf(check -> isOfGuest(check) == ofGuests && advance(check));
            startChecks(ofGuests);
        }
        Map<String, List<CheckBoard.Task>> tasks = new TreeMap<>();
        pending.forEach(one ->
                tasks.computeIfAbsent(one.worker().id, _ -> new ArrayList<>()).add(one.task()));
        Map<String, CheckBoard.Findings> findings = new TreeMap<>();
        workers.forEach((id, worker) ->
                findings.put(
                        id,
                        state.auditsWorkers()
                                ? worker.findings(
                                        checks.containsKey(id) && checks.get(id).hasAccuser())
                                : CheckBoard.Findings.NONE));
        board.post(new CheckBoard.Posted(tasks, findings), state.workers().keySet());
        return List.copyOf(commands);
    }

    /** The worker has to pass the layer that failed, since its fault may not show in others. */
    private void onSelfTestFailure(String workerId, String finding) {
        Matcher matcher = SELF_TEST_FINDING.matcher(finding);
        List<ModelRecord> models =
                matcher.matches() ? state.modelsNamed(matcher.group(2)) : List.of();
        CheckedWorker worker = workers.get(workerId);
        if (worker != null && !models.isEmpty()) {
            int layer = Integer.parseInt(matcher.group(1));
            selector.units(models.getLast().id())
                    .filter(unit -> layer < unit.span().end())
                    .findFirst()
                    .ifPresent(unit -> worker.recheck = unit);
        }
        quarantine(workerId, models.isEmpty() ? SELF_TEST + " failed" : finding);
    }

    private void observe() {
        WorkerStandings standings = liveness.standings(state);
        workers.keySet().retainAll(state.workers().keySet());
        liveness.snapshot()
                .forEach((id, presence) -> {
                    WorkerRecord record = state.workers().get(id);
                    if (record == null || presence.traits().lendsEngine()) {
                        workers.remove(id); // no witness can check an engine
                        return;
                    }
                    CheckedWorker worker =
                            workers.computeIfAbsent(id, _ -> new CheckedWorker(presence));
                    worker.observe(presence, now);
                    worker.account =
                            standings
                                    .owner(id)
                                    .orElse("unproven/" + AccountName.ofWorker(id, record.owner()));
                    worker.stranger = standings.isStranger(id);
                    boolean quarantined = standings.quarantine(id).isPresent();
                    if (quarantined && !worker.quarantined) {
                        worker.onQuarantined();
                        trust.onQuarantined(worker.account, now, interval);
                        abandon(id);
                    } else if (!quarantined && worker.quarantined) {
                        worker.returned = true;
                        worker.nextTestimonyMillis = now;
                    }
                    worker.quarantined = quarantined;
                    worker.cleared =
                            !quarantined
                                    && (worker.cleared
                                            || worker.returned
                                            || !state.placement().of(id).isEmpty());
                });
    }

    private static boolean isOfGuest(LayerCheck check) {
        return check.kind != LayerCheck.Kind.MEMBER;
    }

    private void abandon(String subject) {
        checks.remove(subject);
        pending.removeIf(one -> one.check().subject.equals(subject));
    }

    /** Takes a task's result; returns true if the task has ended. */
    private boolean collect(Pending one) {
        CheckedWorker worker = one.worker();
        LayerCheck check = one.check();
        boolean isSubject = worker.id.equals(check.subject);
        CheckBoard.Result result = board.result(one.task().id()).orElse(null);
        if (result instanceof CheckBoard.Computed computed) {
            if (isSubject) {
                onClaim(worker, check, computed);
            } else {
                check.onVote(worker.id, computed.fingerprints());
            }
            return true;
        }
        if (result == null
                && now < one.deadlineMillis()
                && worker.isAvailable()
                && workers.containsKey(worker.id)) {
            return false;
        }
        String reason =
                result instanceof CheckBoard.Declined(String text) ? text : "no result came";
        check.problem = isSubject ? reason : "witness %s: %s".formatted(worker.id, reason);
        // A guest's rows may be what the witness could not compute.
        boolean guestsRows = result != null && isOfGuest(check) && check.shard != null;
        if (!isSubject && worker.isAvailable() && !guestsRows) {
            worker.nextTestimonyMillis =
                    now
                            + interval
                                    * (result == null
                                            ? AccountTrust.MAX_INTERVALS
                                            : MAX_RETRY_INTERVALS);
        }
        return true;
    }

    /** A guest cannot make its witnesses download more than one split unit. */
    private void onClaim(CheckedWorker subject, LayerCheck check, CheckBoard.Computed claim) {
        if (!subject.stranger
                || selector.units(check.layers().modelId())
                        .anyMatch(unit -> unit.span().equals(claim.layers()))) {
            check.onClaim(claim);
        } else {
            check.problem = "it answered for layers that are no split unit";
        }
    }

    /** Asks the witnesses that a check lacks, or concludes it; returns true if it has ended. */
    private boolean advance(LayerCheck check) {
        CheckedWorker subject = workers.get(check.subject);
        if (pending.stream().anyMatch(one -> one.check() == check)) {
            return false;
        }
        if (subject == null) {
            return true;
        }
        Optional<Verdict> verdict = check.verdict(false);
        if (verdict.isEmpty() && askWitnesses(subject, check)) {
            return false;
        }
        conclude(subject, check, verdict.or(() -> check.verdict(true)).orElseThrow());
        return true;
    }

    /** Returns false if no witness is left to ask, now or once it is free. */
    private boolean askWitnesses(CheckedWorker subject, LayerCheck check) {
        for (int asked = 0, missing = check.missingWitnesses(); asked < missing; asked++) {
            Map<String, HeldShard> busy = busy();
            Witness witness = selector.next(subject, check, busy).orElse(null);
            if (witness == null || busy.containsKey(witness.workerId())) {
                return witness != null || asked > 0;
            }
            check.onAsked(witness);
            assign(Objects.requireNonNull(workers.get(witness.workerId())), check, null);
        }
        return true;
    }

    /** A worker obtains and computes one check's layers at a time. */
    private Map<String, HeldShard> busy() {
        Map<String, HeldShard> busy = new TreeMap<>();
        pending.stream()
                .filter(one -> one.task().shard() == null)
                .forEach(one -> busy.put(one.worker().id, one.task().layers()));
        return busy;
    }

    private void assign(CheckedWorker worker, LayerCheck check, @Nullable Span shard) {
        long downloadMillis = 0;
        if (shard == null) {
            selector.charge(worker, check);
            downloadMillis = selector.bytes(check.layers()) / SLOW_BYTES_PER_MILLI;
        }
        CheckBoard.Task task =
                new CheckBoard.Task(
                        random.nextLong(), check.layers(), shard, check.seed, check.input());
        pending.add(new Pending(worker, check, task, now + TASK_MILLIS + downloadMillis));
    }

    /** A check that can start; without a shard, one of the worker's CPU. */
    private record Due(CheckedWorker worker, @Nullable ShardStatus shard, long sinceMillis) {}

    private void startChecks(boolean ofGuests) {
        List<Due> due =
                workers.values().stream()
                        .filter(worker ->
                                worker.stranger == ofGuests
                                        && (worker.quarantined || state.auditsWorkers())
                                        && worker.isAvailable()
                                        && now >= worker.nextCheckMillis
                                        && !checks.containsKey(worker.id))
                        .flatMap(worker -> nextCheck(worker).stream())
                        .filter(next -> next.sinceMillis() <= now)
                        .sorted(Comparator.comparingLong(Due::sinceMillis))
                        .toList();
        for (Due next : due) {
            boolean onCpu = next.shard() == null;
            if (checks.values().stream()
                                    .filter(check ->
                                            isOfGuest(check) == ofGuests
                                                    && (check.shard == null) == onCpu)
                                    .count()
                            < MAX_OPEN_CHECKS
                    && !(onCpu && busy().containsKey(next.worker().id))) {
                start(next.worker(), next.shard());
            }
        }
    }

    private Optional<Due> nextCheck(CheckedWorker worker) {
        if (worker.quarantined
                || (!worker.cleared && liveness.isOnProbation(state, worker.presence))) {
            return Optional.of(
                    new Due(
                            worker,
                            null,
                            Math.max(
                                    worker.nextCheckMillis,
                                    trust.waitsUntilMillis(worker.account))));
        }
        return worker.serving().stream()
                .filter(shard -> !worker.stranger || isAssigned(worker, shard.key()))
                .map(shard -> new Due(worker, shard, worker.dueMillis(shard, trust, interval)))
                .min(Comparator.comparingLong(Due::sinceMillis))
                .or(() ->
                        Optional.of(new Due(worker, null, worker.nextCheckMillis))
                                .filter(_ -> worker.suspected));
    }

    private boolean isAssigned(CheckedWorker worker, ShardKey shard) {
        return state.placement().of(worker.id).stream()
                .anyMatch(assigned ->
                        shard.equals(new ShardKey(assigned.modelId(), assigned.span())));
    }

    private void start(CheckedWorker worker, @Nullable ShardStatus shard) {
        Optional<HeldShard> layers =
                shard == null ? selector.layersFor(worker) : selector.layersOf(worker, shard);
        if (layers.isPresent() && selector.candidates(worker, layers.get()).findAny().isPresent()) {
            // A quarantine only goes on, so two witnesses are enough.
            LayerCheck check =
                    new LayerCheck(
                            worker.id,
                            layers.get(),
                            shard == null ? null : shard.span(),
                            random.nextLong(),
                            worker.quarantined ? 2 : selector.quorum(),
                            selector.kindOf(worker));
            checks.put(worker.id, check);
            assign(worker, check, check.shard);
        } else if (shard != null || !state.models().isEmpty()) {
            withoutWitness(worker);
        }
    }

    /**
     * No other worker can judge this one, so its own self-test has to. A guest waits for a member's
     * worker instead, if the pool has one.
     */
    private void withoutWitness(CheckedWorker worker) {
        worker.nextCheckMillis = now + interval;
        Exclusion exclusion = state.members().excluded().get(worker.id);
        if (selector.kindOf(worker) == LayerCheck.Kind.ADMISSION) {
            worker.setbacks++; // the next attempt takes another model
        } else if (exclusion == null) {
            worker.cleared |= worker.dispute.isEmpty();
        } else if (exclusion
                .reason()
                .startsWith(Exclusion.quarantine(worker.id, SELF_TEST, 0).reason())) {
            commands.add(new Command.ReadmitWorker(worker.id));
        }
    }

    private void conclude(CheckedWorker worker, LayerCheck check, Verdict verdict) {
        LOG.debug("check of {} in {}: {} {}", worker.id, check.layers(), verdict, check.problem);
        check.outvoted(verdict).stream()
                .map(workers::get)
                .filter(Objects::nonNull)
                .forEach(this::onWrongTestimony);
        worker.suspected = false;
        worker.setbacks = verdict == Verdict.PASSED ? 0 : worker.setbacks + 1;
        worker.passes = verdict == Verdict.PASSED ? worker.passes + 1 : 0;
        worker.nextCheckMillis =
                now
                        + interval
                                * Math.clamp(
                                        worker.setbacks,
                                        worker.quarantined ? 1 : 0,
                                        MAX_RETRY_INTERVALS);
        if (check.shard != null
                && (verdict != Verdict.UNDECIDED || worker.setbacks >= MAX_RETRY_INTERVALS)) {
            worker.onChecked(new ShardKey(check.layers().modelId(), check.shard), now);
        }
        if (worker.stranger && check.shard != null) {
            countEvasion(worker, check, new ShardKey(check.layers().modelId(), check.shard));
        }
        switch (verdict) {
            case PASSED -> onPassed(worker, check);
            case FAULTY -> {
                counts.record(worker.id, new TrialResult.Outvoted());
                worker.recheck = check.layers();
                if (worker.stranger || mayExclude()) {
                    quarantine(worker.id, check.finding());
                } else {
                    onDispute(worker, check, "a quarter of the workers are excluded already");
                }
            }
            case DISPUTED -> {
                counts.record(worker.id, new TrialResult.Inconclusive(check.finding()));
                onDispute(worker, check, "too few other workers can confirm that");
            }
            case UNDECIDED -> {
                counts.record(worker.id, new TrialResult.Inconclusive(check.problem));
                if (check.hasClaim() && check.shard == null) {
                    withoutWitness(worker);
                }
            }
        }
    }

    /** Only the members' workers count, and none that the pool has forgotten. */
    private boolean mayExclude() {
        WorkerStandings standings = liveness.standings(state);
        List<String> ids =
                state.workers().keySet().stream().filter(id -> !standings.isStranger(id)).toList();
        long excluded =
                ids.stream().filter(id -> state.members().excluded().containsKey(id)).count();
        return excluded == 0 || (excluded + 1) * WORKERS_PER_EXCLUSION <= ids.size();
    }

    /**
     * A guest that avoids verdicts loses its confirmations, and one that declines checks its
     * layers.
     */
    private void countEvasion(CheckedWorker guest, LayerCheck check, ShardKey shard) {
        if (guest.setbacks >= MAX_EVADED_CHECKS) {
            guest.forgetConfirmations();
        }
        if (check.hasClaim()) {
            guest.declined = 0;
        } else if (guest.isAvailable()
                && guest.serving().stream().anyMatch(served -> served.key().equals(shard))
                && ++guest.declined >= MAX_EVADED_CHECKS) {
            quarantine(
                    guest.id,
                    "it declined %d checks in a row of %s"
                            .formatted(MAX_EVADED_CHECKS, ModelNames.of(shard.modelId())));
        }
    }

    private void onPassed(CheckedWorker worker, LayerCheck check) {
        counts.record(worker.id, new TrialResult.Agreed());
        worker.dispute = "";
        if (worker.quarantined) {
            if (worker.passes >= PASSES_TO_RETURN) {

                commands.add(new Command.ReadmitWorker(worker.id));
            }
            return;
        }
        trust.onPassed(worker.account);
        worker.cleared = true;
        if (check.shard != null) {
            worker.recheck = null;
            worker.confirm(check.layers());
        }
    }

    private void onDispute(CheckedWorker worker, LayerCheck check, String obstacle) {
        worker.recheck = check.layers();
        trust.onDoubt(worker.account);
        if (!worker.quarantined) {
            if (worker.dispute.isEmpty()) {
                LOG.warn(
                        "{} may compute wrong results: {}, but {}",
                        worker.id,
                        check.finding(),
                        obstacle);
            }
            worker.dispute = check.finding() + ", but " + obstacle;
        }
    }

    private void onWrongTestimony(CheckedWorker witness) {
        witness.suspected = true;
        witness.nextTestimonyMillis =
                now
                        + AccountTrust.penalty(
                                AccountTrust.MAX_INTERVALS * interval, ++witness.wrongTestimonies);
        trust.onDoubt(witness.account);
    }

    private void quarantine(String workerId, String finding) {
        if (workers.containsKey(workerId) && !state.members().excluded().containsKey(workerId)) {
            commands.add(
                    new Command.ExcludeWorker(Exclusion.quarantine(workerId, finding, unixMillis)));
        }
    }
}
