package coop.sahkar.worker.agent.host;

import coop.sahkar.base.files.FileTrees;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WatchdogLink.Event;
import coop.sahkar.worker.agent.config.GpuOffload;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.llama.binding.Gpu;
import coop.sahkar.worker.llama.binding.GpuBackend;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds the GPUs that a worker may use, and tells the donor why others are not used.
 *
 * <p>A GPU driver can crash the whole process, so each backend first passes a {@link BackendProbe}.
 * After a later crash, the watchdog restarts the worker without that backend. During a load, a
 * {@link CrashMarker} counts against the backend. The next backend takes the place of one that has
 * failed.
 */
public final class GpuDetector {

    private static final String VERDICTS = "gpu-backends";
    private static final int MAX_FINDINGS = 16;

    private final LlamaLibrary library;
    private final GpuOffload gpuUse;
    private final CrashMarker crashMarker;
    private final Queue<String> findings = new ArrayBlockingQueue<>(MAX_FINDINGS);
    private final Consumer<String> progress;
    private final Consumer<String> notices;
    private final Consumer<String> problems;
    private final Path data;
    private final BackendVerdicts verdicts;
    private final boolean usable;
    private String cardsInUse = "";

    /** The backend that a crash is blamed on. */
    private volatile @Nullable GpuBackend active;

    /** True once the donor has been told of wrong values. */
    private volatile boolean rejected;

    GpuDetector(LlamaLibrary library, WorkerOptions options, WorkerListener listener)
            throws StageException {
        this.library = library;
        this.gpuUse = options.gpu();
        this.progress = listener::onGpuStatus;
        this.notices = progress.andThen(findings::offer);
        this.problems =
                message -> {
                    findings.offer(message);
                    listener.onGpuProblem(message);
                };
        data = options.data();
        crashMarker = new CrashMarker(data);
        verdicts =
                new BackendVerdicts(
                        data.resolve(VERDICTS), BackendVerdicts.installedDrivers(), this::probe);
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
        cardsInUse = names(gpus.stream().filter(this::wouldUse).toList());
        active =
                gpus.stream()
                        .filter(this::wouldUse)
                        .findFirst()
                        .flatMap(library::backendOf)
                        .orElse(null);
        if (ownProcess) {
            Optional.ofNullable(active)
                    .ifPresentOrElse(
                            this::blameCrashesOn, () -> WatchdogLink.report(Event.GPU_BACKEND, ""));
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
        private final Optional<CrashMarker.Left> left = crashMarker.read();

        @Override
        public Optional<String> beforeLoad(GpuBackend backend) {
            if (left.isPresent() && left.get().subject().equals(backend.name())) {
                if (left.get().crashed()) {
                    verdicts.onCrash(backend);
                } else {
                    verdicts.onUnexplainedEnd(backend);
                }
            }
            if (WatchdogLink.hasFailed(backend.name())) {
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
                blameCrashesOn(backend);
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
        progress.accept(
                "Testing the %s GPU backend; this can take minutes".formatted(backend.name()));
        return BackendProbe.run(backend, data.resolve("gpu-probe"));
    }

    private String remedy(GpuBackend backend) {
        return verdicts.isSuspect(backend)
                ? ". Update the GPU's driver, or try it again with 'sahkar llama --retry'"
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

    private void blameCrashesOn(GpuBackend backend) {
        WatchdogLink.report(Event.GPU_BACKEND, backend.name());
        library.onGpuCrash(reason -> {
            if (crashMarker.read().isPresent()
                    && !BackendProbe.OUT_OF_MEMORY.matcher(reason).find()) {
                verdicts.onCrash(backend);
                deleteCrashMarker();
            }
            WatchdogLink.requestRestart(Event.GPU_FAILED);
        });
    }

    /** Forgets what the worker with this data folder has held against any backend or setting. */
    public static void forgetVerdicts(Path data) throws IOException {
        new CrashMarker(data).delete();
        FileTrees.delete(data.resolve(VERDICTS));
        LoadCrashes.forget(data);
    }

    /** Call when a shard has loaded on the GPU, and passed its self-test. */
    void onGoodLoad() {
        Optional.ofNullable(active).ifPresent(verdicts::onGoodLoad);
    }

    /** Names the library and the devices that compute. */
    public String environment() {
        return "llama.cpp %s on %s"
                .formatted(library.release(), isUsable() ? cardsInUse : "the CPU");
    }

    /** Returns the backend in use, followed by why no other one is. */
    List<String> describe() {
        String backend =
                isUsable()
                        ? cardsInUse
                        : gpuUse.maxLayers() == 0
                                ? "the CPU, since the GPU is switched off"
                                : findings.isEmpty()
                                        ? "the CPU, since the system shows no GPU"
                                        : "the CPU";
        return Stream.concat(
                        Stream.of(
                                "llama.cpp %s computes on %s"
                                        .formatted(library.release(), backend)),
                        findings.stream())
                .toList();
    }

    /** Call before a GPU operation that may crash the process. */
    public void writeCrashMarker() {
        Optional.ofNullable(active).map(GpuBackend::name).ifPresent(crashMarker::write);
    }

    /** Call once the GPU operation has returned. */
    public void deleteCrashMarker() {
        crashMarker.delete();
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
                WatchdogLink.requestRestart(Event.GPU_FAILED);
            }
        }
        disable(finding + remedy);
        rejected = true;
    }
}
