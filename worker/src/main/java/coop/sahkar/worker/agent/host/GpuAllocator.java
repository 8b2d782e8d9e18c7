package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.host.GpuPlan.Budget;
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.GpuCrashRestart;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.StageOptions;
import coop.sahkar.worker.llama.WeightPlacement;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides how many layers of a shard to offload to GPUs, lends GPU memory to the pool, and reports
 * these decisions to the donor.
 *
 * <p>A GPU driver can crash the whole process. {@link GpuCrashRestart} handles the crashes that can
 * be intercepted. For the rest, a marker file exists in the data directory while a GPU is first
 * used; if it is still there at the next start, GPUs are not used.
 */
public final class GpuAllocator {
    private static final Logger LOG = LoggerFactory.getLogger(GpuAllocator.class);

    /**
     * Fraction of free GPU memory to lend. Below the fill limit, because only whole layers are
     * offloaded.
     */
    private static final double LEND_FRACTION = 0.8;

    /** Each further card has buffers of its own, and leaves a remainder of its own unused. */
    private static final double FURTHER_CARD_FRACTION = 0.85;

    /**
     * Fraction of free GPU memory to fill, which leaves headroom for the driver and the display.
     */
    private static final double FILL_FRACTION = 0.9;

    /**
     * A shard's tensors may slightly exceed the planned size; one part in this many is tolerated.
     */
    private static final int TOLERANCE_DIVISOR = 50;

    private final LlamaLibrary library;
    private final GpuOffload gpuUse;
    private final long hostBytes;
    private final Path crashMarker;
    private final Consumer<String> notices;
    private final boolean usable;
    private final long lentBytes;
    private final long maxGpuBytes;
    private final Consumer<String> problems;
    private long reservedHostBytes; // guarded by this
    private long reservedGpuBytes; // guarded by this

    /**
     * Detects GPUs, unless they are disabled.
     *
     * @param listener receives messages for the donor about GPU use
     */
    public GpuAllocator(LlamaLibrary library, WorkerOptions options, WorkerListener listener)
            throws StageException {
        this.library = library;
        this.gpuUse = options.gpu();
        this.hostBytes = options.memoryBytes();
        this.maxGpuBytes = options.vramBytes();
        this.notices = listener::onGpuStatus;
        this.problems = listener::onGpuProblem;
        crashMarker = options.data().resolve("card-on-trial");
        usable = gpuUse.maxLayers() > 0 && detect(options.dedicatedProcess());
        lentBytes = usable && !gpuUse.explicit() && !hasUnifiedMemory() ? computeLentBytes() : 0;
    }

    private boolean detect(boolean ownProcess) throws StageException {
        if (GpuCrashRestart.wasRestarted() || library.hasGpuFailed()) {
            problems.accept(
                    "GPU disabled: its driver just crashed. Restart the worker to" + " try again");
            return false;
        }
        if (!gpuUse.explicit() && Files.exists(crashMarker)) {
            problems.accept(
                    "GPU disabled: this worker crashed the last time it used one. Remove "
                            + crashMarker
                            + " to try again");
            return false;
        }
        if (Machine.isGpuAccessDenied()) {
            problems.accept(
                    "The GPU is not used until this user may open it: "
                            + Machine.GPU_ACCESS_REMEDY);
            return false;
        }
        if (!gpuUse.explicit() && !Machine.mayHaveGpus()) {
            return false;
        }
        if (ownProcess) {
            library.restartOnGpuCrash();
        }
        writeCrashMarker();
        List<Gpu> all = library.gpus();
        deleteCrashMarker();
        List<Gpu> gpus = chosenCards();
        for (String name : all.isEmpty() ? List.<String>of() : gpuUse.cards()) {
            if (all.stream().noneMatch(gpu -> gpu.isNamedBy(name))) {
                problems.accept(
                        "--gpu-cards: no card is called '%s'; this machine has %s"
                                .formatted(name, names(all)));
            }
        }
        library.backendFailures().forEach(failure -> problems.accept("The GPU backend " + failure));
        if (all.isEmpty() && library.backendFailures().isEmpty()) {
            (gpuUse.explicit() ? problems : notices)
                    .accept(
                            "llama.cpp %s found no GPU; using the CPU. %s"
                                    .formatted(
                                            library.release(),
                                            library.hasFlashAttention()
                                                    ? gpuAdvice(System.getProperty("os.name"))
                                                    : "This release has no GPU backend"));
        }
        if (!gpus.isEmpty() && !gpuUse.explicit() && dedicated(gpus).isEmpty()) {
            notices.accept(
                    names(gpus)
                            + " is an integrated GPU and is not used by default; pass --gpu 999 to"
                            + " use it");
            return false;
        }
        return !gpus.isEmpty();
    }

    static String gpuAdvice(String system) {
        if (system.startsWith("Mac")) {
            return "Only Macs with Apple silicon lend their GPU, after 'sahkar llama'";
        }
        return "If this machine has one, install its %s, and run 'sahkar llama'"
                .formatted(
                        system.startsWith("Windows")
                                ? "maker's current driver"
                                : "Vulkan or NVIDIA driver");
    }

    /** The cards that the donor allows, the one with the most free memory first. */
    private List<Gpu> chosenCards() throws StageException {
        return library.gpus().stream()
                .filter(gpu ->
                        gpuUse.cards().isEmpty()
                                || gpuUse.cards().stream().anyMatch(gpu::isNamedBy))
                .sorted(Comparator.comparingLong(Gpu::freeBytes).reversed())
                .toList();
    }

    /** Divides a limit among the cards in proportion to their free memory. */
    private static List<Budget> budgets(List<Gpu> cards, long limit) {
        double fraction = Math.min(FILL_FRACTION, (double) limit / Math.max(1, freeBytes(cards)));
        return cards.stream()
                .map(card -> new Budget(card, (long) (fraction * card.freeBytes())))
                .toList();
    }

    private long computeLentBytes() throws StageException {
        List<Gpu> dedicated = dedicated(chosenCards());
        List<Budget> budgets = budgets(dedicated, maxGpuBytes);
        double further =
                budgets.stream().skip(1).mapToLong(Budget::bytes).sum() * FURTHER_CARD_FRACTION;
        long bytes =
                (long) ((budgets.getFirst().bytes() + further) * LEND_FRACTION / FILL_FRACTION);
        notices.accept(
                "%s: lending %s of GPU memory"
                        .formatted(names(dedicated), ByteSizes.format(bytes)));
        return bytes;
    }

    /** True on Apple silicon, where the CPU and the GPU share one memory. */
    private static boolean hasUnifiedMemory() {
        return System.getProperty("os.name").startsWith("Mac")
                && System.getProperty("os.arch").equals("aarch64");
    }

    private static List<Gpu> dedicated(List<Gpu> gpus) {
        return gpus.stream().filter(gpu -> !gpu.shared()).toList();
    }

    private static long freeBytes(List<Gpu> gpus) {
        return gpus.stream().mapToLong(Gpu::freeBytes).sum();
    }

    private static String names(List<Gpu> gpus) {
        return gpus.stream()
                .map(gpu -> "%s (%s)".formatted(gpu.description(), gpu.name()))
                .collect(Collectors.joining(" and "));
    }

    /** True if a GPU may be used. */
    public boolean isUsable() {
        return usable && !library.hasGpuFailed();
    }

    /** Returns the GPU memory lent in addition to host memory. */
    public long lentBytes() {
        return isUsable() ? lentBytes : 0;
    }

    /**
     * Places a shard, and reserves its memory until {@link #release} is called.
     *
     * @throws StageException if host memory is too small for the layers that do not fit on GPUs
     */
    synchronized GpuPlan allocate(Path file, Span span, ModelFootprint model, StageOptions options)
            throws StageException {
        GpuPlan plan = plan(file, span, model, options);
        long freeHostBytes = hostBytes - reservedHostBytes;
        // Otherwise all lent memory is one budget, which the shard host has checked.
        if (lentBytes > 0 && plan.hostBytes() > freeHostBytes + hostBytes / TOLERANCE_DIVISOR) {
            throw new StageException(
                    "layers %s do not fit on the GPU and need %s of host memory, but only %s of the lent host memory is free"
                            .formatted(
                                    span,
                                    ByteSizes.formatRoundedUp(plan.hostBytes()),
                                    ByteSizes.format(freeHostBytes)));
        }
        reservedHostBytes += plan.hostBytes();
        reservedGpuBytes += plan.gpuBytes();
        return plan;
    }

    private GpuPlan plan(Path file, Span span, ModelFootprint model, StageOptions options)
            throws StageException {
        List<Gpu> gpus = isUsable() ? chosenCards() : List.of();
        GpuPlan.Shard shard;
        try {
            shard =
                    new GpuPlan.Shard(
                            model,
                            span,
                            options.kvCells(),
                            options.kvType() == StageOptions.KvType.Q8_0 ? KvMode.Q8 : KvMode.F16,
                            gpus.isEmpty()
                                    ? LayerBytes.uniform(span.length(), 0)
                                    : GpuPlan.expertBytes(file, span.length()),
                            span.isTail(model.blockCount())
                                    || model.profile().isHybrid()
                                    || !library.omitsOutputHead());
        } catch (IOException e) {
            throw new StageException("the shard " + file + " cannot be read: " + e, e);
        }
        if (gpus.isEmpty()) {
            return shard.onCpu();
        }
        long allowed = maxGpuBytes - reservedGpuBytes;
        List<Gpu> used =
                gpuUse.explicit() && (!gpuUse.cards().isEmpty() || dedicated(gpus).isEmpty())
                        ? gpus
                        : dedicated(gpus);
        List<Budget> budgets = budgets(used, allowed);
        if (gpuUse.explicit()) {
            GpuPlan requested = shard.withGpuLayers(gpuUse.maxLayers(), budgets);
            if (requested.gpuBytes() <= allowed) {
                notices.accept(
                        "%s: offloading %d layers of span %s, as requested"
                                .formatted(names(used), requested.weights().gpuLayers() - 1, span));
                return requested;
            }
        }
        GpuPlan plan = shard.fit(budgets, hostBytes - reservedHostBytes);
        if (hasUnifiedMemory()
                && plan.gpuBytes() + plan.hostBytes()
                        > hostBytes - reservedHostBytes - reservedGpuBytes) {
            plan = shard.fit(budgets, 0); // no room for wide batches
        }
        int expertLayers = plan.weights().hostExpertLayers();
        notices.accept(
                "%s: %s available, offloading %d layers of span %s%s%s"
                        .formatted(
                                names(used),
                                ByteSizes.format(budgets.stream().mapToLong(Budget::bytes).sum()),
                                Math.max(0, plan.weights().gpuLayers() - 1),
                                span,
                                describeShares(plan.weights().shares()),
                                expertLayers == 0
                                        ? ""
                                        : "; the experts of %d stay in RAM"
                                                .formatted(expertLayers)));
        return plan;
    }

    /** Empty for a single card. The output layer is not counted. */
    private static String describeShares(List<WeightPlacement.Share> shares) {
        return shares.size() < 2
                ? ""
                : shares.stream()
                        .map(share ->
                                (share.layers() - (share.equals(shares.getLast()) ? 1 : 0))
                                        + " on "
                                        + share.card().name())
                        .collect(Collectors.joining(", ", " (", ")"));
    }

    /**
     * Reserves GPU memory for the projector of a loaded head, until {@link #releaseProjector}. Its
     * host memory stays reserved, since it may yet have to run on the CPU.
     *
     * @return empty if the head uses no GPU, or its layers have left no room
     */
    synchronized Optional<Gpu> allocateProjector(GpuPlan head, long bytes) throws StageException {
        if (!isUsable() || reservedGpuBytes + bytes > maxGpuBytes) {
            return Optional.empty();
        }
        Optional<Gpu> gpu = head.projectorGpu(budgets(chosenCards(), Long.MAX_VALUE), bytes);
        reservedGpuBytes += gpu.isPresent() ? bytes : 0;
        return gpu;
    }

    synchronized void releaseProjector(long bytes) {
        reservedGpuBytes -= bytes;
    }

    /** Releases the memory of an unloaded shard. */
    synchronized void release(GpuPlan plan) {
        reservedHostBytes -= plan.hostBytes();
        reservedGpuBytes -= plan.gpuBytes();
    }

    /** Call before a GPU operation that may crash the process. */
    public void writeCrashMarker() {
        try {
            Files.writeString(crashMarker, "A graphics card is tried for the first time.\n");
        } catch (IOException e) {
            LOG.debug("cannot write the GPU crash marker: {}", e.toString());
        }
    }

    /** Call once the GPU operation has returned. */
    public void deleteCrashMarker() {
        try {
            Files.deleteIfExists(crashMarker);
        } catch (IOException e) {
            LOG.warn(
                    "cannot remove {}, so the GPU will be disabled at the next start: {}",
                    crashMarker,
                    e);
        }
    }

    /** Stops using GPUs after a shard failed on them. */
    public void disable(String reason) {
        library.markGpuFailed();
        problems.accept("GPU disabled, falling back to the CPU: " + reason);
    }
}
