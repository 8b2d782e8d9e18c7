package coop.sahkar.worker.agent.host;

import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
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
import java.util.concurrent.atomic.AtomicLong;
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
    private final AtomicLong reservedHostBytes = new AtomicLong();

    /**
     * Detects GPUs, unless they are disabled.
     *
     * @param notices receives messages for the donor about GPU use
     */
    public GpuAllocator(LlamaLibrary library, WorkerOptions options, Consumer<String> notices)
            throws StageException {
        this.library = library;
        this.gpuUse = options.gpu();
        this.hostBytes = options.memoryBytes();
        this.notices = notices;
        crashMarker = options.data().resolve("card-on-trial");
        usable = gpuUse.maxLayers() > 0 && detect(options.dedicatedProcess());
        lentBytes = usable && !gpuUse.explicit() && !hasUnifiedMemory() ? computeLentBytes() : 0;
    }

    private boolean detect(boolean ownProcess) throws StageException {
        if (GpuCrashRestart.wasRestarted()) {
            notices.accept(
                    "GPU disabled: its driver just crashed. Restart the worker to" + " try again");
            return false;
        }
        if (!gpuUse.explicit() && Files.exists(crashMarker)) {
            notices.accept(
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
        library.backendFailures().forEach(failure -> notices.accept("The GPU backend " + failure));
        if (gpus.isEmpty() && gpuUse.explicit()) {
            notices.accept("llama.cpp " + library.release() + " found no GPU; using the CPU");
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
        long bytes = (long) (LEND_FRACTION * freeBytes(dedicated));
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
     * Where a shard's layers are placed.
     *
     * @param layers number of GPU layers, as llama.cpp counts them
     * @param hostBytes host memory reserved; 0 if it is not accounted for
     */
    record Allocation(int layers, long hostBytes) {}

    /**
     * Reserves memory for a shard until {@link #release} is called.
     *
     * @throws StageException if host memory is too small for the layers that do not fit on GPUs
     */
    Allocation allocate(Path shard, Span span, int blockCount, StageOptions options)
            throws StageException {
        List<Gpu> gpus = isUsable() ? library.gpus() : List.of();
        if (gpuUse.explicit() && !gpus.isEmpty()) {
            notices.accept(
                    "%s: offloading %d layers of span %s, as requested"
                            .formatted(names(gpus), gpuUse.maxLayers(), span));
            return new Allocation(gpuUse.maxLayers(), 0);
        }
        if (!usable) {
            return new Allocation(0, 0);
        }
        try {
            GpuMemoryEstimate estimate =
                    GpuMemoryEstimate.of(shard, span, span.isTail(blockCount), options.kvCells());
            long free = freeBytes(dedicated(gpus));
            int layers = estimate.layersThatFit(free);
            if (!gpus.isEmpty()) {
                notices.accept(
                        "%s: %s free, offloading %d layers of span %s"
                                .formatted(
                                        names(dedicated(gpus)),
                                        ByteSizes.format(free),
                                        layers,
                                        span));
            }
            return reserve(span, new Allocation(layers, estimate.hostBytes(layers)));
        } catch (IOException e) {
            throw new StageException("the shard " + shard + " cannot be read: " + e, e);
        }
    }

    private Allocation reserve(Span span, Allocation allocation) throws StageException {
        long reserved = reservedHostBytes.addAndGet(allocation.hostBytes);
        if (reserved > hostBytes + hostBytes / TOLERANCE_DIVISOR) {
            release(allocation);
            throw new StageException(
                    "layers %s do not fit on the GPU and need %s of host memory, but only %s of the lent host memory is free"
                            .formatted(
                                    span,
                                    ByteSizes.formatRoundedUp(allocation.hostBytes),
                                    ByteSizes.format(hostBytes - reserved + allocation.hostBytes)));
        }
        return allocation;
    }

    /** Releases the memory of an unloaded shard. */
    void release(Allocation allocation) {
        reservedHostBytes.addAndGet(-allocation.hostBytes);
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
        notices.accept("GPU disabled, falling back to the CPU: " + reason);
    }
}
