package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.audit.SuspicionTracker.Score;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.Readiness;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Capability;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Audits the workers of releases without layer checks, one at a time, and excludes those that
 * {@link SuspicionTracker} proves faulty.
 */
final class Auditor {
    private static final Logger LOG = LoggerFactory.getLogger(Auditor.class);

    /**
     * At most one in this many workers is excluded automatically, though a first exclusion is
     * always allowed. If more seem faulty, the cause is probably elsewhere.
     */
    private static final int WORKERS_PER_EXCLUSION = 4;

    /** The maximum number of workers to examine for one that others could replace. */
    private static final int MAX_CANDIDATES = 64;

    private final ReplicatedLog log;
    private final ProbeRunner probes;
    private final ProbeGenerator generator;
    private final AuditCounts counts;
    private final RandomGenerator random;
    private final LongSupplier unixMillis;
    private final SuspicionTracker suspicions = new SuspicionTracker();
    private final AuditBudget budget = new AuditBudget();

    /** The tokens that the probes of the running trial have computed. */
    private long promptTokens;

    private long completionTokens;

    /**
     * Creates the auditor.
     *
     * @param probes sends probes along the same path as user requests
     * @param counts receives the trial outcomes
     * @param random selects the probes
     * @param unixMillis the clock for exclusion timestamps
     */
    Auditor(
            ReplicatedLog log,
            ProbeRunner probes,
            AuditCounts counts,
            RandomGenerator random,
            LongSupplier unixMillis) {
        this.log = log;
        this.probes = new CountingRunner(probes);
        this.generator = new ProbeGenerator(this.probes, random);
        this.counts = counts;
        this.random = random;
        this.unixMillis = unixMillis;
    }

    /**
     * Adds the tokens of each probe to those of the running trial, and keeps probes off guests'
     * workers.
     */
    private final class CountingRunner implements ProbeRunner {
        private final ProbeRunner delegate;

        CountingRunner(ProbeRunner delegate) {
            this.delegate = delegate;
        }

        @Override
        public ProbeResult run(
                ProbeRequest probe, Collection<String> avoid, Collection<String> prefer)
                throws InterruptedException {
            ProbeResult result = delegate.run(probe, withGuests(avoid), prefer);
            if (result instanceof ProbeResult.Completed completed) {
                promptTokens += completed.promptTokens();
                completionTokens += completed.tokens().size();
            }
            return result;
        }

        @Override
        public boolean isNearTie(
                ProbeRequest probe,
                Collection<String> avoid,
                Collection<String> prefer,
                List<Integer> tokens)
                throws InterruptedException {
            return delegate.isNearTie(probe, withGuests(avoid), prefer, tokens);
        }

        private List<String> withGuests(Collection<String> avoid) {
            PoolState state = log.state();
            WorkerStandings standings = new WorkerStandings(state);
            return Stream.concat(
                            avoid.stream(),
                            state.workers().keySet().stream().filter(standings::isStranger))
                    .toList();
        }
    }

    /** Returns whether any of these workers is under suspicion. */
    boolean hasSuspects(NavigableMap<String, WorkerPresence> serving) {
        return suspicions.anySuspect(withoutLayerChecks(serving));
    }

    private static SortedSet<String> withoutLayerChecks(Map<String, WorkerPresence> workers) {
        return workers.values().stream()
                .filter(worker -> !worker.traits().has(Capability.LAYER_CHECKS))
                .map(WorkerPresence::workerId)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /**
     * Audits the next worker in turn that other workers could replace. Once the budget is spent,
     * only new and suspected workers have a turn.
     *
     * @param useMicros the cost of all requests that the pool has ever served
     */
    void audit(PoolState state, NavigableMap<String, WorkerPresence> serving, long useMicros)
            throws InterruptedException {
        budget.observeUse(useMicros);
        suspicions.retainWorkers(state.workers().keySet());
        SortedSet<String> older = withoutLayerChecks(serving);
        SortedSet<String> candidates =
                budget.allowsTrial() ? older : suspicions.dueExtraTrial(older);
        for (int i = 0; i < MAX_CANDIDATES; i++) {
            Optional<String> next = suspicions.nextToAudit(candidates);
            if (next.isEmpty()) {
                return;
            }
            String worker = next.get();
            List<String> models = auditableModels(state, serving, worker);
            if (models.isEmpty()) {
                suspicions.record(
                        worker, new TrialResult.Inconclusive("no other worker holds its layers"));
            } else {
                audit(state, worker, models.get(random.nextInt(models.size())));
                return;
            }
        }
    }

    /** Returns the ids of the decoders that the worker serves and that are complete without it. */
    private static List<String> auditableModels(
            PoolState state, SortedMap<String, WorkerPresence> serving, String worker) {
        SortedMap<String, WorkerPresence> others = new TreeMap<>(serving);
        WorkerPresence presence = others.remove(worker);
        return presence == null
                ? List.of()
                : presence.shards().stream()
                        .filter(ShardStatus::serving)
                        .map(shard -> state.models().get(shard.modelId()))
                        .filter(Objects::nonNull)
                        .distinct()
                        .filter(model -> ModelTask.of(model.manifest()) == ModelTask.GENERATION)
                        .filter(model -> Readiness.of(state, model, others, "").ready())
                        .map(ModelRecord::id)
                        .toList();
    }

    private void audit(PoolState state, String worker, String modelId) throws InterruptedException {
        promptTokens = 0;
        completionTokens = 0;
        TrialResult finding = AuditTrial.of(probes, generator.generate(modelId), worker);
        if (budget.allowsTrial()) {
            int blocks =
                    Objects.requireNonNull(state.models().get(modelId)).manifest().blockCount();
            budget.spend(
                    Work.of(promptTokens, completionTokens, blocks)
                            .micros(state.policy().ledger()));
        }
        suspicions.countTrial(worker, finding);
        suspicions.record(worker, finding);
        counts.record(worker, finding);
        LOG.debug("audit of {}: {}", worker, finding);
        Score score = suspicions.scoreOf(worker);
        if (score.isFaulty()) {
            exclude(state, worker, score);
        }
    }

    /** Only the members' workers count, and none that the pool has forgotten. */
    static boolean mayExclude(PoolState state, WorkerStandings standings) {
        List<String> workers =
                state.workers().keySet().stream().filter(id -> !standings.isStranger(id)).toList();
        long excluded =
                workers.stream().filter(id -> state.members().excluded().containsKey(id)).count();
        return excluded == 0 || (excluded + 1) * WORKERS_PER_EXCLUSION <= workers.size();
    }

    private void exclude(PoolState state, String worker, Score score) {
        String reason =
                "in %d of %d trials its output differed from that of two routes that agreed; its memory, CPU or GPU may be faulty"
                        .formatted(score.failedTrials(), score.conclusiveTrials());
        if (!mayExclude(state, new WorkerStandings(state))) {
            LOG.warn(
                    "{} computes wrong results ({}), but a quarter of the workers are already excluded: investigate, and exclude it with 'sahkar workers exclude'",
                    worker,
                    reason);
        } else {
            log.propose(new ExcludeWorker(new Exclusion(worker, reason, unixMillis.getAsLong())))
                    .ifPresentOrElse(
                            refusal ->
                                    LOG.warn("{} is not excluded: {}", worker, refusal.message()),
                            () -> LOG.warn("{} is excluded: {}", worker, reason));
        }
        suspicions.forget(
                worker); // otherwise this suspect would starve the audits of other workers
    }
}
