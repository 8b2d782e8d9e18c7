package coop.sahkar.deploy.cli.model;

import coop.sahkar.coordinator.page.WorkerListing;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.worker.gguf.GgufException;
import coop.sahkar.worker.gguf.ManifestBuilder;
import coop.sahkar.worker.gguf.ModelSizes;
import coop.sahkar.worker.store.publish.ModelOrigin;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Estimates how much pool memory a model needs, and how much more workers must lend before it can
 * be served. Printed before the model is read, so that the user does not wait for hours in vain;
 * placement does the exact calculation.
 */
public final class MemoryEstimate {
    /** The KV cache size for one or two chats; placement allocates more if memory allows. */
    private static final int KV_POSITIONS = 2048;

    private MemoryEstimate() {}

    /**
     * Describes the estimate for an opened model.
     *
     * @param name the name to publish under; empty for the model's default name
     * @throws CommandFailure if no pool could serve the model
     */
    public static String describe(ModelOrigin origin, String name, PoolStatus pool) {
        String modelName = name.isEmpty() ? origin.defaultName() : name;
        try {
            new ManifestBuilder(origin.model(), modelName, "").check();
            return describe(ModelSizes.of(origin.model()), modelName, pool);
        } catch (GgufException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Describes the estimate.
     *
     * @param name the name to publish under; an existing model of that name is replaced, so its
     *     memory counts as free
     */
    static String describe(ModelSizes model, String name, PoolStatus pool) {
        List<WorkerStatus> workers =
                pool.getWorkersList().stream().filter(WorkerStatus::getPresent).toList();
        int stages = Math.clamp(workers.size(), 1, model.splitPoints().units());
        long needed =
                model.footprint()
                                .memoryBytes(
                                        new Span(0, model.splitPoints().blockCount()),
                                        KV_POSITIONS,
                                        KvMode.F16)
                        + (stages - 1)
                                * model.footprint()
                                        .computeBytes(
                                                new Span(0, 1),
                                                KV_POSITIONS,
                                                ShardBuffers.MAX_ROWS);
        String neededText =
                "It takes about %s of memory in the pool".formatted(ByteSizes.format(needed));
        if (workers.isEmpty() && pool.getAnonymized()) {
            return neededText + ".";
        }
        if (workers.isEmpty()) {
            return neededText
                    + ". No worker is connected: the model is ready once workers lend that much.";
        }
        long lent = workers.stream().mapToLong(WorkerListing::contributedBytes).sum();
        long used = Math.max(memoryOfOtherModels(pool, name), weightsOfOtherModels(workers, name));
        String lentText =
                "%s %s%s"
                        .formatted(
                                workers.size() == 1
                                        ? "1 worker lends"
                                        : workers.size() + " workers lend",
                                ByteSizes.format(lent),
                                used == 0
                                        ? ""
                                        : ", of which other models use " + ByteSizes.format(used));
        long missing = needed - Math.max(0, lent - used);
        if (missing > 0) {
            return "%s; %s. The model is ready once workers lend %s more."
                    .formatted(neededText, lentText, ByteSizes.format(missing));
        }
        long largest = workers.stream().mapToLong(WorkerListing::contributedBytes).max().orElse(0);
        long unitBytes = largestUnitBytes(model);
        return unitBytes > largest
                ? "%s; %s. The model is ready once a single worker lends %s, which its largest indivisible part needs."
                        .formatted(neededText, lentText, ByteSizes.format(unitBytes))
                : "%s; %s.".formatted(neededText, lentText);
    }

    /** The memory needed by the largest span that cannot be split further. */
    private static long largestUnitBytes(ModelSizes model) {
        long largest = 0;
        for (int unit = 0; unit < model.splitPoints().units(); unit++) {
            Span span = model.splitPoints().span(unit, unit + 1);
            largest =
                    Math.max(
                            largest, model.footprint().memoryBytes(span, KV_POSITIONS, KvMode.F16));
        }
        return largest;
    }

    /** Includes KV caches and buffers, which outweigh the weights of a small model. */
    private static long memoryOfOtherModels(PoolStatus pool, String name) {
        return pool.getModelsList().stream()
                .filter(model -> !model.getModelId().startsWith(name + "@"))
                .mapToLong(ModelCoverage::getMemoryBytes)
                .sum();
    }

    /** Sums shard weights without replicas, which is all that older coordinators report. */
    private static long weightsOfOtherModels(List<WorkerStatus> workers, String name) {
        Map<String, Long> bytesByShard = new TreeMap<>();
        for (WorkerStatus worker : workers) {
            for (ShardReport shard : worker.getShardsList()) {
                if (!shard.getModelId().startsWith(name + "@")) {
                    String shardKey =
                            "%s %d %d"
                                    .formatted(
                                            shard.getModelId(),
                                            shard.getSpan().getFirst(),
                                            shard.getSpan().getEnd());
                    bytesByShard.merge(shardKey, shard.getBytesTotal(), Math::max);
                }
            }
        }
        return bytesByShard.values().stream().mapToLong(Long::longValue).sum();
    }
}
