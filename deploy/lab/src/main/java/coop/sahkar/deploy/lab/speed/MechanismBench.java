package coop.sahkar.deploy.lab.speed;

import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.placement.PlanInput;
import coop.sahkar.coordinator.placement.PlanModel;
import coop.sahkar.coordinator.placement.PlanWorker;
import coop.sahkar.coordinator.placement.Planner;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.model.gguf.ModelSizes;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.boundarylog.LogBudget;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.boundarylog.SimulatedDisk;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.warmup.RingWarmup;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/**
 * Measures the JIT warm-up, the planner's local search and the boundary log on disk, each with and
 * without the mechanism. All figures are counts, planned throughput or CPU time, so other load on
 * the machine has little effect on them.
 */
public final class MechanismBench {
    private static final LongSupplier CPU_NANOS =
            ManagementFactory.getThreadMXBean()::getCurrentThreadCpuTime;

    /** The size of the prompt and the completion that time the model itself. */
    private static final int PROMPT_TOKENS = 32;

    private static final int OUTPUT_TOKENS = 8;
    private static final int MODEL_POSITIONS = 256;

    private static final int POOLS = 100;
    private static final int MIN_WORKERS = 2;
    private static final int MAX_WORKERS = 8;
    private static final int KV_POSITIONS = 4096;
    private static final long GIGA = 1_000_000_000L;

    private static final int SESSIONS = 8;
    private static final int SESSION_POSITIONS = 2048;
    private static final int PAGE_BYTES = 256 * 1024;

    /** 256 MiB, a quarter of a worker's default: the simulated disk has to fit in the heap. */
    private static final int DISK_PAGES = 1024;

    /** One figure, with and without a mechanism. The component names are JSON keys. */
    public record Comparison(String mechanism, String figure, double with, double without) {}

    /**
     * The results. The component names are JSON keys.
     *
     * @param prefillMillis the model's CPU time per prompt token, for scale
     * @param decodeMillis the model's CPU time per output token, for scale
     */
    public record Result(List<Comparison> comparisons, double prefillMillis, double decodeMillis) {
        /** Formats the results for the terminal. */
        public String table() {
            Table table = new Table("mechanism", "figure", "with", "without");
            for (Comparison row : comparisons) {
                table.row(row.mechanism, row.figure, format(row.with), format(row.without));
            }
            return String.format(
                    Locale.ROOT,
                    "%s%nCPU time of the model: %.1f ms per prompt token, %.1f ms per output token",
                    table,
                    prefillMillis,
                    decodeMillis);
        }

        private static String format(double value) {
            return String.format(Locale.ROOT, "%,.0f", value);
        }
    }

    private MechanismBench() {}

    /** Runs all measurements. The JIT figure is valid only for the first call in a JVM. */
    public static Result run(LlamaLibrary library, Path file, ModelSizes sizes)
            throws StageException, GeneralSecurityException {
        try (BaselineModel model = new BaselineModel(library, file, 1, MODEL_POSITIONS)) {
            model.warmUp();
            List<Comparison> comparisons =
                    List.of(
                            jitWarmUp(),
                            localSearch(sizes),
                            logOnDisk(sizes.footprint().buffers().width()));
            long startNanos = CPU_NANOS.getAsLong();
            var _ = model.prefill(new int[PROMPT_TOKENS]);
            long prefilledNanos = CPU_NANOS.getAsLong();
            var _ = model.decode(1 + OUTPUT_TOKENS);
            return new Result(
                    comparisons,
                    (prefilledNanos - startNanos) / 1e6 / PROMPT_TOKENS,
                    (CPU_NANOS.getAsLong() - prefilledNanos) / 1e6 / OUTPUT_TOKENS);
        }
    }

    /** Times the Java code of one generation on two mock stages, before and after the warm-up. */
    private static Comparison jitWarmUp() throws GeneralSecurityException {
        RingWarmup.Timing cold = RingWarmup.timeOneGeneration(CPU_NANOS);
        RingWarmup.run(CPU_NANOS);
        RingWarmup.Timing warm = RingWarmup.timeOneGeneration(CPU_NANOS);
        return new Comparison(
                "JIT warm-up",
                "CPU ms outside llama.cpp, first %d tokens".formatted(cold.tokens()),
                warm.nanos() / 1e6,
                cold.nanos() / 1e6);
    }

    /** Plans the model on seeded random pools. A pool without a route counts as 0 tokens/s. */
    static Comparison localSearch(ModelSizes sizes) {
        Random random = new Random(1);
        double with = 0;
        double without = 0;
        for (int i = 0; i < POOLS; i++) {
            PlanInput pool = randomPool(planModel(sizes), random);
            with += Planner.plannedThroughput(pool, true);
            without += Planner.plannedThroughput(pool, false);
        }
        return new Comparison(
                "local search",
                "tokens/s of the first plan, mean of %d pools".formatted(POOLS),
                with / POOLS,
                without / POOLS);
    }

    private static PlanModel planModel(ModelSizes sizes) {

        return new PlanModel(
                "model",
                "model",
                sizes.footprint(),
                sizes.splitPoints(),
                LlamaRelease.B4916,
                0,
                true,
                1);
    }

    /** Each worker has 30 to 130 % of the memory that the model needs, and reads 5 to 50 GB/s. */
    private static PlanInput randomPool(PlanModel model, Random random) {
        ModelFootprint footprint = model.footprint();
        long modelBytes =
                footprint.memoryBytes(
                        new Span(0, footprint.blockCount()), KV_POSITIONS, KvMode.LEGACY);
        int size = random.nextInt(MIN_WORKERS, MAX_WORKERS + 1);
        List<PlanWorker> workers = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            long memory = (long) (modelBytes * random.nextDouble(0.3, 1.3));
            long speed = random.nextLong(5 * GIGA, 50 * GIGA);
            workers.add(
                    new PlanWorker("w" + i, memory, speed, LlamaRelease.B4916)
                            .withTraits(WorkerTraits.of(Capability.SEVERAL_STAGES)));
        }
        return new PlanInput(workers, List.of(model), Placement.EMPTY, KV_POSITIONS, KV_POSITIONS);
    }

    /**
     * Compares a worker's boundary logs with and without a disk, for hidden states of this width.
     */
    static Comparison logOnDisk(int width) {
        SimulatedDisk disk =
                new SimulatedDisk(LogStorage.MEMORY_BYTES, DISK_PAGES, PAGE_BYTES, Runnable::run);
        return new Comparison(
                "boundary log on disk",
                "positions to recompute upstream, %d sessions of %d"
                        .formatted(SESSIONS, SESSION_POSITIONS),
                positionsToRecompute(disk.storage(), width),
                positionsToRecompute(LogStorage.inMemory(LogStorage.MEMORY_BYTES), width));
    }

    /**
     * Logs concurrent sessions and then replays them from position 0, as for a replacement of the
     * next stage. A session whose log no longer starts there has to be recomputed in full.
     */
    private static int positionsToRecompute(LogStorage storage, int width) {
        int rows = BaselineModel.BATCH_ROWS;
        HiddenCodec codec = HiddenCodec.F16;
        ByteBuffer hidden = ByteBuffer.allocate(rows * width * codec.bytesPerValue());
        LogBudget budget = new LogBudget(storage);
        List<BoundaryLog> logs =
                Stream.generate(() -> new BoundaryLog(budget)).limit(SESSIONS).toList();
        for (int position = 0; position < SESSION_POSITIONS; position += rows) {
            for (int i = 0; i < SESSIONS; i++) {
                SessionId session = new SessionId(0, i + 1);
                logs.get(i)
                        .append(
                                new Frame(
                                        session, 1, position, new int[rows], false, codec, hidden));
            }
        }
        int positions = 0;
        for (BoundaryLog log : logs) {
            positions += log.replayFrom(0, 2, rows, PAGE_BYTES).isEmpty() ? log.end() : 0;
            log.close();
        }
        return positions;
    }
}
