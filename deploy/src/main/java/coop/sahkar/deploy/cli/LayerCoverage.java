package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;

/** Which workers serve the blocks of a model now; a pure look at a pool's status. */
final class LayerCoverage {
    private final PoolStatus pool;

    /**
     * Some blocks of a model.
     *
     * @param spans as people count them, such as {@code 0-3, 6}
     */
    record Layers(String modelId, String spans) {
        /** What people call the model. */
        String model() {
            return modelId.replaceFirst("@.*", "");
        }

        /** For example {@code blocks 0-3 of tiny}. */
        @Override
        public String toString() {
            return "blocks %s of %s".formatted(spans, model());
        }
    }

    LayerCoverage(PoolStatus pool) {
        this.pool = pool;
    }

    /** Blocks that nobody serves, an entry for each model. */
    List<Layers> missing() {
        return where(Set::isEmpty);
    }

    /** Blocks that nobody would serve without this worker, or that nobody serves now. */
    List<Layers> missingWithout(String workerId) {
        return where(Set.of(workerId)::containsAll);
    }

    /** Blocks that this worker alone serves. */
    List<Layers> onlyAt(String workerId) {
        return where(Set.of(workerId)::equals);
    }

    /** Blocks that one worker alone serves, whichever. */
    List<Layers> single() {
        return where(ids -> ids.size() == 1);
    }

    private List<Layers> where(Predicate<Set<String>> holders) {
        List<Layers> found = new ArrayList<>();
        for (ModelCoverage model : pool.getModelsList()) {
            List<Span> spans = new ArrayList<>();
            int first = -1;
            for (int block = 0; block <= model.getBlockCount(); block++) {
                boolean one =
                        block < model.getBlockCount()
                                && holders.test(of(model.getModelId(), block));
                if (one && first < 0) {
                    first = block;
                } else if (!one && first >= 0) {
                    spans.add(new Span(first, block));
                    first = -1;
                }
            }
            if (!spans.isEmpty()) {
                found.add(new Layers(model.getModelId(), HumanFormat.blocks(spans)));
            }
        }
        return found;
    }

    private Set<String> of(String modelId, int block) {
        Set<String> ids = new TreeSet<>();
        for (WorkerStatus worker : pool.getWorkersList()) {
            boolean here = worker.getPresent() || worker.getLeaving();
            if (here && worker.getShardsList().stream().anyMatch(s -> serves(s, modelId, block))) {
                ids.add(worker.getHello().getWorkerId());
            }
        }
        return ids;
    }

    private static boolean serves(ShardReport shard, String modelId, int block) {
        return shard.getState() == ShardState.SHARD_STATE_SERVING
                && shard.getModelId().equals(modelId)
                && shard.getSpan().getFirst() <= block
                && block < shard.getSpan().getEnd();
    }
}
