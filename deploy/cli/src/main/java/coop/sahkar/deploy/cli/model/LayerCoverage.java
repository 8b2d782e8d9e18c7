package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.model.capacity.ModelStates;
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

/** Computes from a pool status which workers serve each layer of each model. */
public final class LayerCoverage {
    private final PoolStatus pool;

    /**
     * A set of layers of one model.
     *
     * @param spans the layers formatted for users, such as {@code 0-3, 6}
     */
    public record Layers(String modelId, String spans) {
        public String modelName() {
            return modelId.replaceFirst("@.*", "");
        }

        /** For example {@code layers 0-3 of tiny}. */
        @Override
        public String toString() {
            return "layers %s of %s".formatted(spans, modelName());
        }
    }

    public LayerCoverage(PoolStatus pool) {
        this.pool = pool;
    }

    /** The layers that no worker serves, one entry per model. */
    public List<Layers> missing() {
        return matching(Set::isEmpty);
    }

    /** The layers that would be unserved without this worker, including those that already are. */
    public List<Layers> missingWithout(String workerId) {
        return matching(Set.of(workerId)::containsAll);
    }

    public List<Layers> servedOnlyBy(String workerId) {
        return matching(Set.of(workerId)::equals);
    }

    /** The layers that exactly one worker serves. */
    public List<Layers> unreplicated() {
        return matching(ids -> ids.size() == 1);
    }

    private List<Layers> matching(Predicate<Set<String>> workerIdsTest) {
        List<Layers> found = new ArrayList<>();
        for (ModelCoverage model : pool.getModelsList()) {
            if (ModelStates.isUnloaded(model)) {
                continue;
            }
            List<Span> spans = new ArrayList<>();
            int first = -1;
            for (int block = 0; block <= model.getBlockCount(); block++) {
                boolean matches =
                        block < model.getBlockCount()
                                && workerIdsTest.test(workersServing(model.getModelId(), block));
                if (matches && first < 0) {
                    first = block;
                } else if (!matches && first >= 0) {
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

    private Set<String> workersServing(String modelId, int block) {
        Set<String> ids = new TreeSet<>();
        for (WorkerStatus worker : pool.getWorkersList()) {
            boolean connected = worker.getPresent() || worker.getLeaving();
            if (connected
                    && worker.getShardsList().stream().anyMatch(s -> serves(s, modelId, block))) {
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
