package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.deploy.lab.common.EventScheduler;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;

/**
 * The ground truth about which models are usable, regardless of what coordinators believe. A model
 * is covered if its serving spans form a chain from the first block to the last. Records the
 * duration of each gap in coverage.
 */
final class ActualCoverage {
    private final EventScheduler scheduler;
    private final Trace trace;
    private final SortedMap<String, Model> models = new TreeMap<>();
    private final List<Long> gapMillis = new ArrayList<>();

    private static final class Model {
        final int blockCount;
        final NavigableMap<Span, Integer> serving = new TreeMap<>();
        boolean covered;
        boolean everCovered;
        long sinceMillis;
        long coveredMillis;

        Model(int blockCount, long nowMillis) {
            this.blockCount = blockCount;
            this.sinceMillis = nowMillis;
        }
    }

    ActualCoverage(EventScheduler scheduler, Trace trace) {
        this.scheduler = scheduler;
        this.trace = trace;
    }

    void publish(String modelId, int blockCount) {
        models.put(modelId, new Model(blockCount, scheduler.now()));
    }

    /** Counts one replica of a shard as added or removed. */
    void updateReplicaCount(ShardKey shard, boolean added) {
        Model model = models.get(shard.modelId());
        if (model == null) {
            throw new InvariantViolation("a shard of an unknown model is served: " + shard);
        }
        Span span = shard.span();
        int replicas = model.serving.merge(span, added ? 1 : -1, Integer::sum);
        if (replicas < 0) {
            throw new InvariantViolation("negative replica count for " + shard.description());
        }
        if (replicas == 0) {
            model.serving.remove(span);
        }
        if (replicas == 0 || (added && replicas == 1)) {
            updateCovered(shard.modelId(), model);
        }
    }

    private void updateCovered(String id, Model model) {
        boolean covered = coversAllBlocks(model.serving.navigableKeySet(), model.blockCount);
        if (covered == model.covered) {
            return;
        }
        long now = scheduler.now();
        if (covered) {
            if (model.everCovered) {
                gapMillis.add(now - model.sinceMillis);
            }
            model.everCovered = true;
        } else {
            model.coveredMillis += now - model.sinceMillis;
        }
        model.covered = covered;
        model.sinceMillis = now;
        trace.log(id.substring(0, id.indexOf('@')), covered ? "is covered" : "has a gap");
    }

    /** Whether some of the sorted {@code spans} form a chain from the first block to the last. */
    static boolean coversAllBlocks(SortedSet<Span> spans, int blockCount) {
        boolean[] reached = new boolean[blockCount + 1];
        reached[0] = true;
        for (Span span : spans) {
            if (reached[span.first()]) {
                reached[span.end()] = true;
            }
        }
        return reached[blockCount];
    }

    List<String> uncoveredModels() {
        return models.entrySet().stream()
                .filter(e -> !e.getValue().covered)
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The durations of the outages of models that had been covered before. */
    List<Long> gapMillis() {
        return List.copyOf(gapMillis);
    }

    /** The fraction of time in which models were usable, averaged over all models. */
    double availability(long startMillis) {
        long now = scheduler.now();
        long covered = 0;
        for (Model model : models.values()) {
            covered += model.coveredMillis + (model.covered ? now - model.sinceMillis : 0);
        }
        return (double) covered / Math.max(1, models.size() * (now - startMillis));
    }

    /** The number of workers that serve each span of a model. */
    SortedMap<Span, Integer> replicaCounts(String modelId) {
        Model model = models.get(modelId);
        return model == null ? new TreeMap<>() : new TreeMap<>(model.serving);
    }
}
