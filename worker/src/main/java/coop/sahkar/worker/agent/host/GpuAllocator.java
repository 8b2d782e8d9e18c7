package coop.sahkar.worker.agent.host;

import static coop.sahkar.worker.agent.host.GpuDetector.dedicated;
import static coop.sahkar.worker.agent.host.GpuDetector.names;

import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.host.GpuPlan.Budget;
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.StageOptions;
import coop.sahkar.worker.llama.WeightPlacement;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Decides how many layers of a shard to offload to GPUs, lends GPU memory to the pool, and reports
 * these decisions to the donor.
 */
public final class GpuAllocator {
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
    private final GpuDetector detector;
    private final Consumer<String> notices;
    private final long lentBytes;
    private final long maxGpuBytes;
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
        detector = new GpuDetector(library, options, listener);
        lentBytes =
                isUsable() && !gpuUse.explicit() && !hasUnifiedMemory() ? computeLentBytes() : 0;
    }

    /** Divides a limit among the cards in proportion to their free memory. */
    private static List<Budget> budgets(List<Gpu> cards, long limit) {
        double fraction = Math.min(FILL_FRACTION, (double) limit / Math.max(1, freeBytes(cards)));
        return cards.stream()
                .map(card -> new Budget(card, (long) (fraction * card.freeBytes())))
                .toList();
    }

    private long computeLentBytes() throws StageException {
        List<Gpu> dedicated = dedicated(detector.chosenCards());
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

    private static long freeBytes(List<Gpu> gpus) {
        return gpus.stream().mapToLong(Gpu::freeBytes).sum();
    }

    /** True if a GPU may be used. */
    public boolean isUsable() {
        return detector.isUsable();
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
        List<Gpu> gpus = isUsable() ? detector.chosenCards() : List.of();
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
        Optional<Gpu> gpu =
                head.projectorGpu(budgets(detector.chosenCards(), Long.MAX_VALUE), bytes);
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

    /** The state of the GPUs themselves: crashes, failures and whether they are usable. */
    public GpuDetector detector() {
        return detector;
    }
}
