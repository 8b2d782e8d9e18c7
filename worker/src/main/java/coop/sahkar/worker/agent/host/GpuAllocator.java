package coop.sahkar.worker.agent.host;

import static coop.sahkar.worker.agent.host.GpuDetector.dedicated;
import static coop.sahkar.worker.agent.host.GpuDetector.names;

import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.agent.config.ExpertLayout;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.MemoryUse;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.host.GpuPlan.Budget;
import coop.sahkar.worker.llama.StageOutput;
import coop.sahkar.worker.llama.binding.ExpertCache;
import coop.sahkar.worker.llama.binding.Gpu;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.WeightPlacement;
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

    /**
     * With unified memory, what a GPU needs beyond the CPU's footprint may exceed the lent memory
     * by one part in this many, because the coordinator plans with that footprint.
     */
    private static final int UNIFIED_TOLERANCE_DIVISOR = 10;

    private static final int PINNED_DIVISOR = 3;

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
                isUsable() && !gpuUse.explicit() && !hasUnifiedMemory(detector.chosenCards())
                        ? computeLentBytes()
                        : 0;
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

    private static boolean hasUnifiedMemory(List<Gpu> gpus) {
        return gpus.stream().anyMatch(Gpu::isMetal);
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

    /** A shard that is to be loaded, and the means to measure a plan for it. */
    record Request(
            Path file,
            Span span,
            ModelFootprint model,
            StageOptions options,
            GpuPlan.Meter meter) {}

    /**
     * Places a shard, and reserves its memory until {@link #release} is called.
     *
     * @param maxBytes the most GPU memory to use for it; 0 for the CPU
     * @throws StageException if host memory is too small for the layers that do not fit on GPUs
     */
    synchronized GpuPlan allocate(Request request, long maxBytes) throws StageException {
        List<Gpu> gpus = isUsable() && maxBytes > 0 ? detector.chosenCards() : List.of();
        GpuPlan.Shard shard = describe(request, !gpus.isEmpty());
        long allowed = Math.min(maxBytes, maxGpuBytes - reservedGpuBytes);
        GpuPlan plan = gpus.isEmpty() ? shard.onCpu() : plan(shard, gpus, allowed, request);
        long freeHostBytes = hostBytes - reservedHostBytes;
        // Otherwise all lent memory is one budget, which the shard host has checked.
        if (lentBytes > 0 && plan.hostBytes() > freeHostBytes + hostBytes / TOLERANCE_DIVISOR) {
            throw new StageException(
                    "layers %s do not fit on the GPU and need %s of host memory, but only %s of the lent host memory is free"
                            .formatted(
                                    request.span(),
                                    ByteSizes.formatRoundedUp(plan.hostBytes()),
                                    ByteSizes.format(freeHostBytes)));
        }
        WeightPlacement weights =
                plan.weights()
                        .pinningAtMost(maxPinnedBytes() - reservedHostBytes, shard.expertBytes());
        reservedHostBytes += plan.hostBytes();
        reservedGpuBytes += plan.gpuBytes();
        // A large cache misses little, and pinned experts are uploaded at the link's full speed.
        boolean uploadsMisses =
                gpuUse.experts() == ExpertLayout.CACHE && weights.pageableExpertLayers() == 0;
        return new GpuPlan(
                weights,
                plan.rows(),
                plan.bufferBytes(),
                plan.hostBytes(),
                uploadsMisses
                        ? new ExpertCache(plan.expertCache().bytes(), 0)
                        : plan.expertCache());
    }

    /** Windows pins less than half of the RAM, also for WSL, and CUDA needs some of that itself. */
    private static long maxPinnedBytes() {
        return WindowsProcess.IS_WINDOWS || System.getProperty("os.version").contains("microsoft")
                ? MemoryUse.read().totalBytes() / PINNED_DIVISOR
                : Long.MAX_VALUE;
    }

    /** The free memory of the cards, as their driver reports it; 0 if the plan uses none. */
    long freeBytes(GpuPlan plan) throws StageException {
        return plan.usesGpu() ? freeBytes(detector.chosenCards()) : 0;
    }

    private GpuPlan.Shard describe(Request request, boolean forGpu) throws StageException {
        Span span = request.span();
        ModelFootprint model = request.model();
        StageOptions options = request.options();
        try {
            return new GpuPlan.Shard(
                    model,
                    span,
                    options.kvCells(),
                    options.kvType() == StageOptions.KvType.Q8_0 ? KvMode.Q8 : KvMode.F16,
                    forGpu
                            ? GpuPlan.expertBytes(request.file(), span.length())
                            : LayerBytes.uniform(span.length(), 0),
                    span.isTail(model.blockCount())
                            || (model.profile().isHybrid() && !(forGpu && omitsLogits(request)))
                            || !library.omitsOutputHead());
        } catch (IOException e) {
            throw new StageException("the shard " + request.file() + " cannot be read: " + e, e);
        }
    }

    private boolean omitsLogits(Request request) throws IOException {
        try (GgufFile file = GgufFile.open(request.file())) {
            String architecture = file.metadata().text("general.architecture").orElse("");
            return StageOutput.hybridHeadOmitsLogits(
                    library, architecture, request.options().maxSequences());
        }
    }

    private GpuPlan plan(GpuPlan.Shard shard, List<Gpu> gpus, long allowed, Request request)
            throws StageException {
        GpuPlan.Meter meter = request.meter();
        Span span = shard.span();
        List<Gpu> used =
                gpuUse.explicit() && (!gpuUse.cards().isEmpty() || dedicated(gpus).isEmpty())
                        ? gpus
                        : dedicated(gpus);
        List<Budget> budgets = budgets(used, allowed);
        if (gpuUse.explicit()) {
            GpuPlan requested = shard.withGpuLayers(gpuUse.maxLayers(), budgets).measuredBy(meter);
            if (requested.gpuBytes() <= allowed) {
                notices.accept(
                        "%s: offloading %d layers of span %s, as requested"
                                .formatted(names(used), requested.weights().gpuLayers() - 1, span));
                return requested;
            }
        }
        GpuPlan plan = shard.fit(budgets, hostBytes - reservedHostBytes, meter);
        if (hasUnifiedMemory(used) && unifiedExcessBytes(plan) > 0) {
            plan = shard.fit(budgets, 0, meter); // no room for wide batches
            if (plan.usesGpu()
                    && unifiedExcessBytes(plan) > hostBytes / UNIFIED_TOLERANCE_DIVISOR) {
                notices.accept(
                        "%s: span %s runs on the CPU, because the GPU would need %s more than is lent; raise --memory"
                                .formatted(
                                        names(used),
                                        span,
                                        ByteSizes.formatRoundedUp(unifiedExcessBytes(plan))));
                return shard.onCpu();
            }
        }
        if (plan.weights().hostExpertLayers() > 0
                && library.hasExpertCache()
                && !hasUnifiedMemory(used)) {
            double usedShare = usedExpertShare(request.file());
            plan = shard.withExpertCache(plan, budgets, usedShare);
            if (gpuUse.experts() == ExpertLayout.CACHE) {
                plan =
                        shard.withLargestExpertCache(
                                plan, budgets, hostBytes - reservedHostBytes, meter, usedShare);
            }
        }
        notices.accept(
                "%s: %s available, offloading %d layers of span %s%s%s; %d MiB planned"
                        .formatted(
                                names(used),
                                ByteSizes.format(budgets.stream().mapToLong(Budget::bytes).sum()),
                                Math.max(0, plan.weights().gpuLayers() - 1),
                                span,
                                describeShares(plan.weights().shares()),
                                describeExperts(plan),
                                Math.ceilDiv(plan.gpuBytes(), 1 << 20)));
        return plan;
    }

    /** Empty if no experts are in RAM. */
    private String describeExperts(GpuPlan plan) {
        int layers = plan.weights().hostExpertLayers();
        long bytes = plan.expertCache().bytes();
        String noCache =
                gpuUse.experts() == ExpertLayout.CACHE
                        ? " and no GPU cache, which needs llama.cpp v1.0 ('sahkar llama'), one dedicated card, no projector, and room for a token's experts"
                        : "";
        return layers == 0
                ? ""
                : "; the experts of %d stay in RAM, with batches of %d rows%s"
                        .formatted(
                                layers,
                                plan.rows(),
                                bytes == 0
                                        ? noCache
                                        : " and a GPU cache of " + ByteSizes.format(bytes));
    }

    private static double usedExpertShare(Path shard) throws StageException {
        try (GgufFile file = GgufFile.open(shard)) {
            Metadata keys = file.metadata();
            String architecture = keys.text("general.architecture").orElse("");
            long experts = Math.max(1, keys.integer(architecture + ".expert_count").orElse(1));
            return (double) keys.integer(architecture + ".expert_used_count").orElse(experts)
                    / experts;
        } catch (IOException e) {
            throw new StageException("the shard " + shard + " cannot be read: " + e, e);
        }
    }

    /** How far a plan exceeds the free lent memory, if the GPU's memory is the host's. */
    private long unifiedExcessBytes(GpuPlan plan) {
        return plan.gpuBytes()
                + plan.hostBytes()
                + reservedGpuBytes
                + reservedHostBytes
                - hostBytes;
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
