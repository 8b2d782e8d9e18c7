package coop.sahkar.deploy.lab.load;

import coop.sahkar.coordinator.placement.PlanInput;
import coop.sahkar.coordinator.placement.PlanModel;
import coop.sahkar.coordinator.placement.PlanWorker;
import coop.sahkar.coordinator.placement.Step;
import coop.sahkar.coordinator.placement.Target;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Measures planning time in a large synthetic pool with worker churn. Workers differ in size and
 * speed, and a few are replaced before each plan. Assigned shards start serving before the next
 * plan. The same seed gives the same pool.
 */
public final class PlannerBench {
    private static final long GIGA = 1_000_000_000L;
    private static final int KV_POSITIONS = 4096;
    private static final int MIN_KV_POSITIONS = 256;

    /**
     * The results. The component names are JSON keys.
     *
     * @param firstMillis time to plan the initially empty pool
     * @param p50Millis median time to plan a change
     * @param p99Millis the 99th percentile
     * @param worstMillis the maximum
     * @param lostModels models left without a complete route, summed over all plans
     * @param movedBytes weights fetched for all changes
     * @param lostBytes weights that the removed workers held
     */
    public record Result(
            double firstMillis,
            double p50Millis,
            double p99Millis,
            double worstMillis,
            int lostModels,
            long movedBytes,
            long lostBytes) {}

    private final Random random;
    private final List<PlanModel> models = new ArrayList<>();
    private final SortedMap<String, PlanWorker> workers = new TreeMap<>();
    private Placement placement = Placement.EMPTY;
    private int nextWorkerId;
    private long movedBytes;
    private long lostBytes;

    /** Models without a complete route in the latest plan. */
    private int uncoveredModels;

    private PlannerBench(long seed) {
        this.random = new Random(seed);
    }

    /**
     * Runs the benchmark.
     *
     * @param workerCount workers in the pool
     * @param modelCount models, each of 4 to 80 layers and 50 MB to 40 GB
     * @param changes the number of plans to time
     * @param replaced workers replaced before each plan
     */
    public static Result run(
            int workerCount, int modelCount, int changes, int replaced, long seed) {
        PlannerBench bench = new PlannerBench(seed);
        for (int i = 0; i < modelCount; i++) {
            bench.models.add(bench.randomModel(i));
        }
        for (int i = 0; i < workerCount; i++) {
            bench.addWorker();
        }
        double first = bench.timePlan();
        bench.movedBytes = 0;
        double[] millis = new double[changes];
        int uncoveredModels = 0;
        for (int i = 0; i < changes; i++) {
            bench.replaceWorkers(replaced);
            millis[i] = bench.timePlan();
            uncoveredModels += bench.uncoveredModels;
        }
        Arrays.sort(millis);
        return new Result(
                first,
                millis[changes / 2],
                millis[Math.min(changes - 1, changes * 99 / 100)],
                millis[changes - 1],
                uncoveredModels,
                bench.movedBytes,
                bench.lostBytes);
    }

    private double timePlan() {
        PlanInput view =
                new PlanInput(
                        List.copyOf(workers.values()),
                        models,
                        placement,
                        KV_POSITIONS,
                        MIN_KV_POSITIONS);
        long startNanos = System.nanoTime();
        Target target = Target.of(view);
        Step plan = Step.towards(target, view);
        double millis = (System.nanoTime() - startNanos) / 1e6;
        uncoveredModels = target.shortfalls().size();
        adopt(plan);
        return millis;
    }

    private void adopt(Step plan) {
        SortedMap<String, List<AssignedShard>> old = placement.assignments();
        placement =
                new Placement(
                        placement.generation() + 1,
                        placement.generation(),
                        new TreeMap<>(plan.assignments()));
        plan.assignments()
                .forEach((id, shards) -> {
                    PlanWorker worker = workers.get(id);
                    if (worker != null && !shards.equals(worker.serving())) {
                        workers.put(id, worker.serving(shards));
                        List<AssignedShard> added = new ArrayList<>(shards);
                        added.removeAll(old.getOrDefault(id, List.of()));
                        movedBytes += weightBytes(added);
                    }
                });
    }

    private long weightBytes(List<AssignedShard> shards) {
        long bytes = 0;
        for (AssignedShard shard : shards) {
            for (PlanModel model : models) {
                if (model.id().equals(shard.modelId())) {
                    bytes += model.footprint().weightBytes(shard.span());
                }
            }
        }
        return bytes;
    }

    private void addWorker() {
        String id = "w%06d".formatted(nextWorkerId++);
        long memory = (2L << random.nextInt(5)) * GIGA + random.nextLong(GIGA);
        long speed = (5L + random.nextInt(95)) * GIGA;
        workers.put(id, new PlanWorker(id, memory, speed, LlamaRelease.B4916));
    }

    private void replaceWorkers(int count) {
        List<String> ids = new ArrayList<>(workers.keySet());
        for (int i = 0; i < count; i++) {
            String removedId = ids.get(random.nextInt(ids.size()));
            if (workers.remove(removedId) != null) {
                lostBytes += weightBytes(placement.of(removedId));
                addWorker();
            }
        }
    }

    private PlanModel randomModel(int number) {
        int blocks = 4 + random.nextInt(77);
        long perBlock = (long) (12e6 * Math.pow(40, random.nextDouble()));
        long embeddingBytes = 2 * perBlock;
        ModelFootprint footprint =
                new ModelFootprint(
                        Collections.nCopies(blocks, perBlock),
                        embeddingBytes,
                        embeddingBytes,
                        false,
                        4096,
                        4096,
                        new ShardBuffers(4096, 32_000, 32));
        return new PlanModel(
                "model-%03d@%d".formatted(number, number),
                "model-%03d".formatted(number),
                footprint,
                new Cuts(blocks, 1),
                LlamaRelease.B4916,
                0,
                true,
                1L << (2 * random.nextInt(4)));
    }
}
