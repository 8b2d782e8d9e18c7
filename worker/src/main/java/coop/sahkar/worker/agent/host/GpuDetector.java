package coop.sahkar.worker.agent.host;

import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.GpuCrashRestart;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the GPUs that a worker may use, and tells the donor why others are not used.
 *
 * <p>A GPU driver can crash the whole process. {@link GpuCrashRestart} handles the crashes that can
 * be intercepted. For the rest, a marker file exists in the data directory while a GPU is first
 * used; if it is still there at the next start, GPUs are not used.
 */
public final class GpuDetector {
    private static final Logger LOG = LoggerFactory.getLogger(GpuDetector.class);

    private final LlamaLibrary library;
    private final GpuOffload gpuUse;
    private final Path crashMarker;
    private final Consumer<String> notices;
    private final Consumer<String> problems;
    private final boolean usable;

    GpuDetector(LlamaLibrary library, WorkerOptions options, WorkerListener listener)
            throws StageException {
        this.library = library;
        this.gpuUse = options.gpu();
        this.notices = listener::onGpuStatus;
        this.problems = listener::onGpuProblem;
        crashMarker = options.data().resolve("card-on-trial");
        usable = gpuUse.maxLayers() > 0 && detect(options.dedicatedProcess());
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
    List<Gpu> chosenCards() throws StageException {
        return library.gpus().stream()
                .filter(gpu ->
                        gpuUse.cards().isEmpty()
                                || gpuUse.cards().stream().anyMatch(gpu::isNamedBy))
                .sorted(Comparator.comparingLong(Gpu::freeBytes).reversed())
                .toList();
    }

    static List<Gpu> dedicated(List<Gpu> gpus) {
        return gpus.stream().filter(gpu -> !gpu.shared()).toList();
    }

    static String names(List<Gpu> gpus) {
        return gpus.stream()
                .map(gpu -> "%s (%s)".formatted(gpu.description(), gpu.name()))
                .collect(Collectors.joining(" and "));
    }

    boolean isUsable() {
        return usable && !library.hasGpuFailed();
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
