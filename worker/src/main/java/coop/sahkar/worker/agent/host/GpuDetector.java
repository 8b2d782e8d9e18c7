package coop.sahkar.worker.agent.host;

import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.llama.Gpu;
import coop.sahkar.worker.llama.GpuBackend;
import coop.sahkar.worker.llama.GpuCrashRestart;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the GPUs that a worker may use, and tells the donor why others are not used.
 *
 * <p>A GPU driver can crash the whole process, so each backend first passes a {@link BackendProbe}.
 * {@link GpuCrashRestart} handles the later crashes that can be intercepted. For the rest, a marker
 * file names the backend while it loads or is first used; if the file is still there at the next
 * start, that counts against the backend. The next backend takes the place of one that has failed.
 */
public final class GpuDetector {
    private static final Logger LOG = LoggerFactory.getLogger(GpuDetector.class);

    private final LlamaLibrary library;
    private final GpuOffload gpuUse;
    private final Path crashMarker;
    private final Consumer<String> notices;
    private final Consumer<String> problems;
    private final Path data;
    private final BackendVerdicts verdicts;
    private final boolean usable;

    /** The backend that a crash is blamed on. */
    private volatile @Nullable GpuBackend active;

    /** True once the donor has been told of wrong values. */
    private volatile boolean rejected;

    GpuDetector(LlamaLibrary library, WorkerOptions options, WorkerListener listener)
            throws StageException {
        this.library = library;
        this.gpuUse = options.gpu();
        this.notices = listener::onGpuStatus;
        this.problems = listener::onGpuProblem;
        data = options.data();
        crashMarker = data.resolve("card-on-trial");
        verdicts =
                new BackendVerdicts(
                        data.resolve("gpu-backends"),
                        BackendVerdicts.installedDrivers(),
                        this::probe);
        usable = gpuUse.maxLayers() > 0 && detect(options.dedicatedProcess());
    }

    private boolean detect(boolean ownProcess) throws StageException {
        if (library.hasGpuFailed()) {
            problems.accept("GPU disabled: it has failed. Restart the worker to try again");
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
            library.loadGpuBackends(new ProbingFilter());
        }
        List<Gpu> all = library.gpus();
        deleteCrashMarker();
        List<Gpu> gpus = chosenCards();
        active =
                gpus.stream()
                        .filter(this::wouldUse)
                        .findFirst()
                        .flatMap(library::backendOf)
                        .orElse(null);
        if (ownProcess) {
            Optional.ofNullable(active).ifPresent(library::restartOnGpuCrash);
        }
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

    /** Accepts the backends that work, and probes only those with a GPU that would be used. */
    private final class ProbingFilter implements GpuBackend.Filter {
        private final String crashed = readCrashMarker();

        @Override
        public Optional<String> beforeLoad(GpuBackend backend) {
            if (backend.name().equals(crashed)) {
                verdicts.onCrash(backend);
            }
            if (GpuCrashRestart.hasCrashed(backend)) {
                return verdicts.failure(backend)
                        .map(reason -> reason + remedy(backend))
                        .or(() ->
                                Optional.of(
                                        "its driver just crashed. Restart the worker to try again"));
            }
            Optional<String> rejection =
                    verdicts.isSuspect(backend) ? check(backend) : Optional.empty();
            if (rejection.isEmpty()) {
                active = backend;
                library.restartOnGpuCrash(backend);
                writeCrashMarker();
            }
            return rejection;
        }

        @Override
        public Optional<String> beforeUse(GpuBackend backend, List<Gpu> added) {
            return added.stream().anyMatch(GpuDetector.this::wouldUse)
                    ? check(backend)
                    : Optional.empty();
        }

        private Optional<String> check(GpuBackend backend) {
            deleteCrashMarker(); // the donor may stop the worker during a long probe
            return verdicts.check(backend, gpuUse.explicit())
                    .map(reason -> reason + remedy(backend));
        }
    }

    private BackendProbe.Result probe(GpuBackend backend) {
        notices.accept(
                "Testing the %s GPU backend; this can take minutes".formatted(backend.name()));
        return BackendProbe.run(backend, data.resolve("gpu-probe"));
    }

    private String remedy(GpuBackend backend) {
        return verdicts.isSuspect(backend)
                ? ". Update the GPU's driver, or remove %s, and restart the worker"
                        .formatted(verdicts.file(backend))
                : ". Restart the worker to try again";
    }

    /**
     * Loads the GPU backends that pass a new probe, for a command other than the worker. {@link
     * LlamaLibrary#backendFailures} then explains the others.
     *
     * @param scratch a folder for temporary files
     */
    public static List<Gpu> probeGpus(LlamaLibrary library, Path scratch) throws StageException {
        if (!Machine.mayHaveGpus()) {
            return List.of();
        }
        library.loadGpuBackends(
                new GpuBackend.Filter() {
                    @Override
                    public Optional<String> beforeLoad(GpuBackend backend) {
                        return BackendProbe.run(backend, scratch.resolve("gpu-probe")).failure();
                    }
                });
        return library.gpus();
    }

    private boolean wouldUse(Gpu gpu) {
        return isAllowed(gpu) && (gpuUse.explicit() || !gpu.shared());
    }

    private boolean isAllowed(Gpu gpu) {
        return gpuUse.cards().isEmpty() || gpuUse.cards().stream().anyMatch(gpu::isNamedBy);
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
                .filter(this::isAllowed)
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

    private String readCrashMarker() {
        try {
            return Files.readString(crashMarker).strip();
        } catch (IOException _) {
            return "";
        }
    }

    /** Call before a GPU operation that may crash the process. */
    public void writeCrashMarker() {
        GpuBackend backend = active;
        try {
            if (backend != null) {
                Files.writeString(crashMarker, backend.name() + "\n");
            }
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
                    "cannot remove {}, so the next start will count a GPU crash: {}",
                    crashMarker,
                    e);
        }
    }

    /** Stops using GPUs after a shard failed on them. */
    public void disable(String reason) {
        library.markGpuFailed();
        if (!rejected) {
            problems.accept("GPU disabled, falling back to the CPU: " + reason);
        }
    }

    /**
     * Stops using a backend that computes wrong values, also after a restart. The next backend
     * needs a new process.
     *
     * @param restart whether to start that process now, where that is possible
     */
    void reject(String finding, boolean restart) {
        GpuBackend backend = active;
        String remedy = "";
        if (backend != null) {
            verdicts.onWrongValues(backend, finding);
            remedy = remedy(backend) + ". If it recurs, undo any overclocking";
            deleteCrashMarker();
            if (restart && !backend.name().equals(GpuBackend.BUILT_IN)) {
                GpuCrashRestart.restartIfInstalled(finding);
            }
        }
        disable(finding + remedy);
        rejected = true;
    }
}
