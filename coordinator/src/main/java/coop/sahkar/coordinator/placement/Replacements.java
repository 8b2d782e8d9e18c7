package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.Coverage;
import coop.sahkar.coordinator.routing.ReplacementFailure;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.SpokenTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Watches the models that are about to take another's name, and suspends those that cannot be
 * served, so that the previous version gets its memory back.
 *
 * <p>A failed download is tried again, since that disturbs nothing. A failed load is not, until the
 * model is published again, since each attempt may unload the previous version. Soft state: a new
 * leader makes one more attempt.
 */
final class Replacements {
    static final long DOWNLOAD_RETRY_MILLIS = 5 * 60_000;

    /** A load may take this long, plus the time to read its largest shard from a slow disk. */
    static final long MIN_LOAD_TIMEOUT_MILLIS = 10 * 60_000;

    private static final long SLOW_DISK_BYTES_PER_MILLI = 50_000;

    /** One worker that stops during a load may be a reboot. */
    private static final int MAX_STOPPED_WORKERS = 1;

    /** One publication of a replacement. Times are Unix milliseconds. */
    private static final class Attempt {
        final long publishedAtMillis;
        long observedAtMillis;
        long loadingMillis;
        Set<String> loadingWorkers = Set.of();
        int stoppedWorkers;
        long retryAtMillis;
        @Nullable ReplacementFailure failure;
        boolean awaitsDownload;

        Attempt(long publishedAtMillis, long now) {
            this.publishedAtMillis = publishedAtMillis;
            this.observedAtMillis = now;
        }

        void failLoad(MarkedText cause) {
            retryAtMillis = Long.MAX_VALUE;
            failure =
                    new ReplacementFailure(
                            publishedAtMillis,
                            MarkedText.format(
                                    "%s Fix the cause and publish it again, or withdraw it.",
                                    cause),
                            true);
        }

        void failDownload(MarkedText cause, long now) {
            retryAtMillis = now + DOWNLOAD_RETRY_MILLIS;
            failure =
                    new ReplacementFailure(
                            publishedAtMillis,
                            MarkedText.format(
                                    "%s The pool tries again in a few minutes; if the source is gone, publish it again.",
                                    cause),
                            false);
        }
    }

    private final Map<String, Attempt> attempts = new TreeMap<>();
    private Set<String> unplaceable = Set.of();
    private Map<String, ReplacementFailure> failures = Map.of();

    /**
     * Reads the workers' reports.
     *
     * @param placed the models with shards in the active placement
     * @param newUnplaceable the models that lack memory or a source
     */
    void observe(
            PlacementSnapshot snapshot,
            List<WorkerPresence> workers,
            Set<String> placed,
            Set<String> newUnplaceable) {
        unplaceable = newUnplaceable;
        PoolState state = snapshot.state();
        long now = snapshot.unixMillis();
        Map<String, Attempt> previous = new TreeMap<>(attempts);
        attempts.clear();
        Map<String, ReplacementFailure> unloaded = new TreeMap<>();
        for (ModelRecord model : state.models().values()) {
            ModelRecord predecessor = state.predecessor(model).orElse(null);
            if (predecessor == null) {
                continue;
            }
            Attempt attempt = previous.get(model.id());
            long publishedAt = model.usage().usedAtMillis();
            if (attempt == null
                    || attempt.publishedAtMillis != publishedAt
                    || (attempt.failure != null && now >= attempt.retryAtMillis)) {
                attempt = new Attempt(publishedAt, now);
            }
            attempts.put(model.id(), attempt);
            attempt.awaitsDownload = !isOnDisks(model, workers) && isOnDisks(predecessor, workers);
            if (attempt.failure == null) {
                advance(
                        attempt,
                        model,
                        placed.contains(model.id()) ? workers : List.of(),
                        snapshot);
            }
            if (attempt.failure != null && !placed.contains(model.id())) {
                unloaded.put(model.id(), attempt.failure);
            }
        }
        failures = unloaded;
    }

    private static boolean isOnDisks(ModelRecord model, List<WorkerPresence> workers) {
        List<Span> spans =
                workers.stream()
                        .flatMap(worker -> worker.onDisk().stream())
                        .filter(held -> held.modelId().equals(model.id()))
                        .map(HeldShard::span)
                        .toList();
        return Coverage.missing(model.manifest().blockCount(), spans).isEmpty();
    }

    private static void advance(
            Attempt attempt,
            ModelRecord model,
            List<WorkerPresence> workers,
            PlacementSnapshot snapshot) {
        long now = snapshot.unixMillis();
        List<Replica> viable = new ArrayList<>();
        Set<String> loading = new TreeSet<>();
        SortedMap<String, ShardStatus> failed = new TreeMap<>();
        long largestBytes = 0;
        for (WorkerPresence worker : workers) {
            for (ShardStatus shard :
                    worker.isReporting() ? worker.shards() : List.<ShardStatus>of()) {
                if (!shard.modelId().equals(model.id())) {
                    continue;
                }
                largestBytes = Math.max(largestBytes, shard.bytesTotal());
                if (shard.phase() == ShardStatus.Phase.FAILED) {
                    failed.put(worker.workerId(), shard);
                } else {
                    viable.add(new Replica(worker, shard));
                }
                if (shard.phase() == ShardStatus.Phase.LOADING) {
                    loading.add(worker.workerId());
                }
            }
        }
        attempt.loadingMillis +=
                loading.isEmpty() ? 0 : Math.max(0, now - attempt.observedAtMillis);
        attempt.observedAtMillis = now;
        for (String id : attempt.loadingWorkers) {
            WorkerPresence worker = snapshot.presence().get(id);
            if (worker != null
                    && !worker.isReporting()
                    && ++attempt.stoppedWorkers > MAX_STOPPED_WORKERS) {
                attempt.failLoad(
                        MarkedText.format(
                                "Worker %s stopped while loading it; see its log.",
                                MarkedText.worker(id)));
            }
        }
        attempt.loadingWorkers = loading;
        if (!loading.isEmpty()
                && attempt.loadingMillis
                        > MIN_LOAD_TIMEOUT_MILLIS + largestBytes / SLOW_DISK_BYTES_PER_MILLI) {
            attempt.failLoad(
                    MarkedText.format(
                            "Loading did not finish within %s on %s.",
                            SpokenTime.of(attempt.loadingMillis), MarkedText.workers(loading)));
        }
        if (!failed.isEmpty() && !Chains.hasRoute(model.manifest().blockCount(), viable)) {
            fail(attempt, failed.firstKey(), failed.firstEntry().getValue(), now);
        }
    }

    private static void fail(Attempt attempt, String workerId, ShardStatus shard, long now) {
        MarkedText cause =
                MarkedText.format(
                        "Worker %s failed with %s%s.",
                        MarkedText.worker(workerId),
                        Coverage.describe(List.of(shard.span())),
                        MarkedText.from(
                                workerId, ": " + shard.failure().replaceFirst("\\.$", ""), ""));
        if (shard.bytesTotal() > 0 && shard.bytesDone() >= shard.bytesTotal()) {
            attempt.failLoad(cause);
        } else {
            attempt.failDownload(cause, now);
        }
    }

    /** True for a replacement that gets only the memory that no other model wants. */
    boolean isSuspended(String modelId) {
        Attempt attempt = attempts.get(modelId);
        return attempt != null && (attempt.failure != null || unplaceable.contains(modelId));
    }

    /** True for a replacement that is not on the workers' disks, while its predecessor still is. */
    boolean awaitsDownload(String modelId) {
        Attempt attempt = attempts.get(modelId);
        return attempt != null && attempt.awaitsDownload;
    }

    /** Returns the failures of the replacements that have no memory, by model id. */
    Map<String, ReplacementFailure> failures() {
        return failures;
    }

    /**
     * Explains, by model id, which replacements would have less context than their predecessors.
     */
    static Map<String, String> explainLostContexts(PoolState state, Target plan) {
        Map<String, String> reasons = new TreeMap<>();
        for (ModelRecord model : state.models().values()) {
            Target.ShortContext context = plan.shortContexts().get(model.id());
            ModelRecord previous = state.predecessor(model).orElse(null);
            if (context == null
                    || previous == null
                    || plan.shortfalls().containsKey(previous.id())) {
                continue;
            }
            Target.ShortContext before = plan.shortContexts().get(previous.id());
            int promised = before == null ? state.contextLength(previous) : before.tokens();
            if (context.tokens() < promised) {
                reasons.put(
                        model.id(),
                        "Its context would be %1$d tokens instead of %2$d. Lend %3$s more memory, or accept that with \"sahkar models context %4$s %1$d\"."
                                .formatted(
                                        context.tokens(),
                                        promised,
                                        ByteSizes.formatRoundedUp(context.missingBytes()),
                                        model.manifest().name()));
            }
        }
        return reasons;
    }
}
