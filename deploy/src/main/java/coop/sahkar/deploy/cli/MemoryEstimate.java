package coop.sahkar.deploy.cli;

import coop.sahkar.coordinator.page.WorkerListing;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.worker.gguf.GgufException;
import coop.sahkar.worker.gguf.ManifestBuilder;
import coop.sahkar.worker.gguf.ModelSizes;
import coop.sahkar.worker.store.ModelOrigin;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Says how much memory a model will take in a pool, and how much more workers must lend before it
 * can answer. Told before the model is read, so that nobody waits for hours in vain; the placement
 * reckons exactly.
 */
final class MemoryEstimate {
    /** Positions for a chat or two; more are given where there is room. */
    private static final int KV_POSITIONS = 2048;

    private MemoryEstimate() {}

    /**
     * The same of a model that was opened.
     *
     * @param name under which it will be published; empty: as its file says
     * @throws CommandFailure if no pool could serve it
     */
    static String sentence(ModelOrigin origin, String name, PoolStatus pool) {
        String called = name.isEmpty() ? origin.defaultName() : name;
        try {
            new ManifestBuilder(origin.model(), called, "").check();
            return sentence(ModelSizes.of(origin.model()), called, pool);
        } catch (GgufException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * @param name under which it will be published: what is there of that name gives way
     */
    static String sentence(ModelSizes model, String name, PoolStatus pool) {
        List<WorkerStatus> workers =
                pool.getWorkersList().stream().filter(WorkerStatus::getPresent).toList();
        int parts = Math.clamp(workers.size(), 1, model.cuts().units());
        long needed =
                model.memoryBytes(new Span(0, model.cuts().blockCount()), KV_POSITIONS)
                        + (parts - 1) * model.buffers().bytes(false, KV_POSITIONS);
        String takes =
                "It takes about %s of memory in the pool".formatted(HumanFormat.bytes(needed));
        if (workers.isEmpty()) {
            return takes + ". No worker is here: it answers once workers lend as much.";
        }
        long lent = workers.stream().mapToLong(WorkerListing::lentBytes).sum();
        long used = Math.max(memoryOfOthers(pool, name), usedByOthers(workers, name));
        String there =
                "%s %s%s"
                        .formatted(
                                workers.size() == 1
                                        ? "1 worker lends"
                                        : workers.size() + " workers lend",
                                HumanFormat.bytes(lent),
                                used == 0
                                        ? ""
                                        : ", of which other models use " + HumanFormat.bytes(used));
        long missing = needed - Math.max(0, lent - used);
        if (missing > 0) {
            return "%s; %s. It answers once %s more are lent."
                    .formatted(takes, there, HumanFormat.bytes(missing));
        }
        long largest = workers.stream().mapToLong(WorkerListing::lentBytes).max().orElse(0);
        long part = largestPart(model);
        return part > largest
                ? "%s; %s. It answers once one worker lends %s, since a part of it takes as much."
                        .formatted(takes, there, HumanFormat.bytes(part))
                : "%s; %s.".formatted(takes, there);
    }

    /** Of the finest cut. */
    private static long largestPart(ModelSizes model) {
        long largest = 0;
        for (int unit = 0; unit < model.cuts().units(); unit++) {
            Span span = model.cuts().span(unit, unit + 1);
            largest = Math.max(largest, model.memoryBytes(span, KV_POSITIONS));
        }
        return largest;
    }

    /** Includes KV caches and buffers, which outweigh the weights of a small model. */
    private static long memoryOfOthers(PoolStatus pool, String name) {
        return pool.getModelsList().stream()
                .filter(model -> !model.getModelId().startsWith(name + "@"))
                .mapToLong(ModelCoverage::getMemoryBytes)
                .sum();
    }

    /** The weights of each shard, without replicas: all that older coordinators report. */
    private static long usedByOthers(List<WorkerStatus> workers, String name) {
        Map<String, Long> parts = new TreeMap<>();
        for (WorkerStatus worker : workers) {
            for (ShardReport shard : worker.getShardsList()) {
                if (!shard.getModelId().startsWith(name + "@")) {
                    String part =
                            "%s %d %d"
                                    .formatted(
                                            shard.getModelId(),
                                            shard.getSpan().getFirst(),
                                            shard.getSpan().getEnd());
                    parts.merge(part, shard.getBytesTotal(), Math::max);
                }
            }
        }
        return parts.values().stream().mapToLong(Long::longValue).sum();
    }
}
