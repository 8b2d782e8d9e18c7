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
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.GpuCrashRestart;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.StageOptions;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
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
        if (!gpuUse.explicit() && !Machine.mayHaveGpus()) {
            return false;
        }
        if (ownProcess) {
            library.restartOnGpuCrash();
        }
        writeCrashMarker();
        List<Gpu> gpus = library.gpus();
        deleteCrashMarker();
        library.backendFailures().forEach(failure -> problems.accept("The GPU backend " + failure));
        if (gpus.isEmpty() && library.backendFailures().isEmpty()) {
            (gpuUse.explicit() ? problems : notices)
                    .accept(
                            "llama.cpp %s found no GPU; using the CPU. %s"
                                    .formatted(
                                            library.release(),
                                            library.hasFlashAttention()
                                                    ? "If this machine has one, install its Vulkan driver, and check that this user may open /dev/dri"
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

    private long computeLentBytes() throws StageException {
        List<Gpu> dedicated = dedicated(library.gpus());
        long bytes =
                (long)
                        (LEND_FRACTION
                                * Math.min(
                                        (double) freeBytes(dedicated),
                                        maxGpuBytes / FILL_FRACTION));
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
        return gpus.stream().map(Gpu::description).collect(Collectors.joining(" and "));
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
        List<Gpu> gpus = isUsable() ? library.gpus() : List.of();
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
        if (gpuUse.explicit() && shard.withGpuLayers(gpuUse.maxLayers()).gpuBytes() <= allowed) {
            notices.accept(
                    "%s: offloading %d layers of span %s, as requested"
                            .formatted(names(gpus), gpuUse.maxLayers(), span));
            return shard.withGpuLayers(gpuUse.maxLayers());
        }
        List<Gpu> used = gpuUse.explicit() ? gpus : dedicated(gpus);
        long budget = Math.min((long) (FILL_FRACTION * freeBytes(used)), allowed);
        GpuPlan plan = shard.fit(budget, hostBytes - reservedHostBytes);
        if (hasUnifiedMemory()
                && plan.gpuBytes() + plan.hostBytes()
                        > hostBytes - reservedHostBytes - reservedGpuBytes) {
            plan = shard.fit(budget, 0); // no room for wide batches
        }
        int expertLayers = plan.weights().hostExpertLayers();
        notices.accept(
                "%s: %s available, offloading %d layers of span %s%s"
                        .formatted(
                                names(used),
                                ByteSizes.format(budget),
                                Math.max(0, plan.weights().gpuLayers() - 1),
                                span,
                                expertLayers == 0
                                        ? ""
                                        : "; the experts of %d stay in RAM"
                                                .formatted(expertLayers)));
        return plan;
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
