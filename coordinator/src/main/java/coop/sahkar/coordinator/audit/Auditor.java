package coop.sahkar.coordinator.audit;

import coop.sahkar.coordinator.audit.SuspicionTracker.Score;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.Readiness;
import coop.sahkar.coordinator.state.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.ReplicatedLog;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tries one worker after the other, and excludes whom {@link SuspicionTracker} prove wrong. */
final class Auditor {
    private static final Logger LOG = LoggerFactory.getLogger(Auditor.class);

    /**
     * Of so many workers one may be excluded without anybody's doing; one may be always. If more
     * are wrong, it is more likely that something else is.
     */
    private static final int WORKERS_PER_EXCLUSION = 4;

    /** Workers that are looked at until there is one whose place others could take. */
    private static final int MOST_LOOKED_AT = 64;

    private final ReplicatedLog log;
    private final ProbeRunner asker;
    private final ProbeGenerator writer;
    private final AuditCounts counts;
    private final RandomGenerator random;
    private final LongSupplier unixMillis;
    private final SuspicionTracker suspicions = new SuspicionTracker();

    /**
     * @param asker reaches the workers as users' questions do
     * @param counts what trials come to
     * @param random draws what is asked
     * @param unixMillis the time that exclusions are dated with
     */
    Auditor(
            ReplicatedLog log,
            ProbeRunner asker,
            AuditCounts counts,
            RandomGenerator random,
            LongSupplier unixMillis) {
        this.log = log;
        this.asker = asker;
        this.writer = new ProbeGenerator(asker, random);
        this.counts = counts;
        this.random = random;
        this.unixMillis = unixMillis;
    }

    /** Whether one of these workers is under suspicion. */
    boolean suspects(NavigableMap<String, WorkerPresence> serving) {
        return suspicions.any(serving.navigableKeySet());
    }

    /** Tries whoever's turn it is, of those whose place others could take. */
    void audit(PoolState state, NavigableMap<String, WorkerPresence> serving)
            throws InterruptedException {
        for (int i = 0; i < MOST_LOOKED_AT; i++) {
            Optional<String> next = suspicions.next(serving.navigableKeySet());
            if (next.isEmpty()) {
                return;
            }
            String worker = next.get();
            List<String> models = withoutIt(state, serving, worker);
            if (models.isEmpty()) {
                suspicions.heard(
                        worker, new TrialResult.Inconclusive("nobody else holds its blocks"));
            } else {
                audit(state, worker, models.get(random.nextInt(models.size())));
                return;
            }
        }
    }

    /** The models that it serves and that others could serve without it, by id. */
    private static List<String> withoutIt(
            PoolState state, SortedMap<String, WorkerPresence> serving, String worker) {
        SortedMap<String, WorkerPresence> others = new TreeMap<>(serving);
        WorkerPresence its = others.remove(worker);
        return its == null
                ? List.of()
                : its.shards().stream()
                        .filter(ShardStatus::serving)
                        .map(shard -> state.models().get(shard.modelId()))
                        .filter(Objects::nonNull)
                        .distinct()
                        .filter(model -> Readiness.of(state, model, others, "").ready())
                        .map(ModelRecord::id)
                        .toList();
    }

    private void audit(PoolState state, String worker, String modelId) throws InterruptedException {
        TrialResult finding = AuditTrial.of(asker, writer.write(modelId), worker);
        suspicions.heard(worker, finding);
        counts.heard(worker, finding);
        LOG.debug("audit of {}: {}", worker, finding);
        Score standing = suspicions.of(worker);
        if (standing.guilty()) {
            exclude(state, worker, standing);
        }
    }

    private void exclude(PoolState state, String worker, Score standing) {
        String reason =
                "in %d of %d trials it gave other answers than two chains of workers that agreed; its memory, processor or graphics card may be faulty"
                        .formatted(standing.lost(), standing.tried());
        int excluded = state.members().excluded().size();
        if (excluded > 0 && (excluded + 1) * WORKERS_PER_EXCLUSION > state.workers().size()) {
            LOG.warn(
                    "{} computes wrongly ({}), but {} workers are excluded already: look into it, and exclude it with 'sahkar workers exclude'",
                    worker,
                    reason,
                    excluded);
        } else {
            log.propose(new ExcludeWorker(new Exclusion(worker, reason, unixMillis.getAsLong())))
                    .ifPresentOrElse(
                            no -> LOG.warn("{} is not excluded: {}", worker, no.message()),
                            () -> LOG.warn("{} is excluded: {}", worker, reason));
        }
        suspicions.forget(worker); // or all others would wait for their turn
    }
}
