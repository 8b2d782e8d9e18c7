package coop.sahkar.worker.llama.binding;

import static java.lang.foreign.ValueLayout.ADDRESS;

import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.SymbolLookup;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A loaded llama.cpp library. Loading it twice is cheap, because the OS returns the same library.
 * It stays loaded until the process ends, because its threads and its log callback outlive any one
 * use. Thread-safe.
 */
public final class LlamaLibrary {
    private static final Logger LOG = LoggerFactory.getLogger(LlamaLibrary.class);

    /**
     * {@code libllama.so}, {@code libllama.dylib}, {@code llama.dll}, {@code libllama.v0.5.0.so},
     * {@code libllama.vulkan.v0.9.0.so}.
     */
    private static final Pattern LLAMA =
            Pattern.compile("(lib)?llama(\\.[a-z]+)?(\\.v?[0-9.]+)?\\.(so|dylib|dll)(\\.[0-9.]+)?");

    private static final Pattern GGML_BASE =
            Pattern.compile("(lib)?ggml-base(\\.v?[0-9.]+)?\\.(so|dylib|dll)(\\.[0-9.]+)?");

    private static final Pattern GGML =
            Pattern.compile("(lib)?ggml(\\.[a-z]+)?(\\.v?[0-9.]+)?\\.(so|dylib|dll)(\\.[0-9.]+)?");

    private static final Pattern CPU_BACKEND = Pattern.compile("(lib)?ggml-cpu.*\\.(so|dylib|dll)");

    /**
     * Libraries that come with a backend, in load order. Windows does not look for them beside it.
     */
    private static final List<Pattern> WINDOWS_RUNTIMES =
            Stream.of("libomp", "cudart64", "cublasLt64", "cublas64")
                    .map(name -> Pattern.compile(name + ".*\\.dll"))
                    .toList();

    /** Where the libraries are in an unpacked release, a source build and an installation. */
    private static final List<String> LIBRARY_SUBDIRS =
            List.of("", "build/bin", "lib", "lib64", "bin");

    /** Never closed, so that libraries stay loaded. */
    private static final Arena PROCESS_ARENA = Arena.ofShared();

    private record Selection(@Nullable Path directory, @Nullable Path home, Path cache) {}

    private static final Map<Selection, LlamaLibrary> SELECTED = new HashMap<>();

    private final Symbols symbols;
    private final LlamaAbi abi;
    private final LlamaLog log;
    private final ModelBindings models;
    private final ContextBindings contexts;
    private final SamplerBindings samplers;

    private final @Nullable GgmlDevices devices;
    private final @Nullable MtpBindings mtp;
    private final @Nullable GpuBackends gpuBackends;
    private volatile boolean gpuFailed;
    private volatile Consumer<String> loadCrashListener = _ -> {};
    private volatile Consumer<String> gpuCrashListener = _ -> {};

    private LlamaLibrary(Symbols symbols, LlamaAbi abi, Path file) {
        this.symbols = symbols;
        this.abi = abi;
        devices = abi instanceof AbiVersioned ? new GgmlDevices(symbols) : null;
        gpuBackends = devices == null ? null : new GpuBackends(devices, file);
        models = new ModelBindings(symbols);
        contexts = new ContextBindings(symbols);
        mtp = isAtLeast(LlamaRelease.V0_9) ? MtpBindings.of(symbols) : null;
        samplers = new SamplerBindings(symbols, abi);
        log = LlamaLog.install(symbols, PROCESS_ARENA);
    }

    /**
     * Loads the downloaded release, or else the one bundled with the distribution, or falls back to
     * b4916 if there is none for this platform or it does not load.
     *
     * @param home the distribution's directory; null if there is none
     * @param cache where b4916 is extracted
     * @throws StageException if neither is available for this platform or can be extracted and
     *     loaded
     */
    public static LlamaLibrary bundled(@Nullable Path home, Path cache) throws StageException {
        if (home != null) {
            try {
                return current(home);
            } catch (StageException e) {
                LOG.warn("{}", fallbackWarning(e));
            }
        }
        return legacy(cache);
    }

    /**
     * Loads the release in {@code directory}, or the {@linkplain #bundled bundled} one if that is
     * null. A worker that resumes gets the same instance, and so does not register its GPUs again.
     */
    public static synchronized LlamaLibrary select(
            @Nullable Path directory, @Nullable Path home, Path cache) throws StageException {
        Selection selection = new Selection(directory, home, cache);
        LlamaLibrary library = SELECTED.get(selection);
        if (library == null) {
            library = directory == null ? bundled(home, cache) : inDirectory(directory);
            SELECTED.put(selection, library);
        }
        return library;
    }

    /** Why workers of the distribution at {@code home} fall back to b4916; empty if they do not. */
    public static Optional<String> fallbackWarning(Path home) {
        try {
            var _ = current(home);
            return Optional.empty();
        } catch (StageException e) {
            return Optional.of(fallbackWarning(e));
        }
    }

    private static String fallbackWarning(StageException cause) {
        return "Falling back to llama.cpp b4916 (March 2025), which uses no GPU and cannot load Qwen3 or later, gpt-oss, Gemma 4, GLM, DeepSeek and most other recent models. Cause: %s."
                .formatted(cause.getMessage());
    }

    private static LlamaLibrary current(Path home) throws StageException {
        Optional<Path> downloaded = DownloadedRelease.of(home).current();
        if (downloaded.isPresent()) {
            try {
                return inDirectory(downloaded.get());
            } catch (StageException e) {
                LOG.warn(
                        "The bundled llama.cpp is used, because {}. 'sahkar llama' downloads the other one again.",
                        e.getMessage());
            }
        }
        Optional<Path> release = BundledRelease.find(home);
        if (release.isEmpty()) {
            throw new StageException(
                    "this build has no current llama.cpp for %s; download one with 'sahkar llama', or pass a release with --llama"
                            .formatted(BundledRelease.currentPlatform()));
        }
        return inDirectory(release.get());
    }

    /**
     * Loads llama.cpp b4916 from its Java artifact, extracting it under {@code cache} if needed.
     *
     * @throws StageException if there is none for this platform, or it cannot be extracted or
     *     loaded
     */
    public static LlamaLibrary legacy(Path cache) throws StageException {
        Path file = BundledLibrary.unpack(cache);
        return load(file, List.of(file), false);
    }

    /**
     * Loads a llama.cpp release that was unpacked, built or installed in {@code directory}: {@code
     * libllama}, the {@code libggml} files next to it, and their CPU and GPU backends.
     *
     * @throws StageException if there is no such library, or the release is not supported
     */
    public static LlamaLibrary inDirectory(Path directory) throws StageException {
        List<Path> files = libraryFiles(directory.toAbsolutePath());
        return load(files.getLast(), files, true);
    }

    /** The library files of a release in load order; the last is llama itself. */
    static List<Path> libraryFiles(Path directory) throws StageException {
        for (String subdir : LIBRARY_SUBDIRS) {
            Path folder = directory.resolve(subdir);
            if (!subdir.isEmpty() && !Files.isDirectory(folder)) {
                continue;
            }
            Optional<Path> llama = find(folder, LLAMA);
            if (llama.isPresent()) {
                // Dependencies come first, because Windows would not search this folder for them.
                List<Path> files = new ArrayList<>();
                files.addAll(runtimesIn(folder));
                find(folder, GGML_BASE).ifPresent(files::add);
                find(folder, GGML).ifPresent(files::add);
                files.add(llama.get());
                return files;
            }
        }
        throw new StageException(
                "no llama.cpp library (libllama.so, libllama.dylib or llama.dll) in "
                        + directory
                        + "; specify the folder of an unpacked llama.cpp release");
    }

    static List<Path> runtimesIn(Path folder) throws StageException {
        List<Path> files = new ArrayList<>();
        for (Pattern runtime : WINDOWS_RUNTIMES) {
            find(folder, runtime).ifPresent(files::add);
        }
        return files;
    }

    private static Optional<Path> find(Path folder, Pattern name) throws StageException {
        if (!Files.isDirectory(folder)) {
            throw new StageException(
                    folder
                            + " is not a folder; specify the folder of an unpacked llama.cpp release");
        }
        try (Stream<Path> files = Files.list(folder)) {
            return files.filter(f -> name.matcher(f.getFileName().toString()).matches())
                    .sorted()
                    .findFirst();
        } catch (IOException e) {
            throw new StageException("the folder " + folder + " cannot be read: " + e, e);
        }
    }

    private static LlamaLibrary load(Path origin, List<Path> files, boolean backends)
            throws StageException {
        try {
            SymbolLookup lookup =
                    files.stream()
                            .map(f -> open(f))
                            .reduce((earlier, later) -> later.or(earlier))
                            .orElseThrow();
            Symbols symbols = new Symbols(lookup, origin.toString());
            LlamaAbi abi = LlamaAbi.of(symbols, origin.toString());
            @Nullable Path folder = backends ? origin.getParent() : null;
            LlamaLibrary library = new LlamaLibrary(symbols, abi, origin);
            initBackends(symbols, folder);
            if (folder != null && library.devices != null && !library.devices.hasAnyDevice()) {
                // ggml skips a backend that does not load, without a message.
                throw cannotLoad(find(folder, CPU_BACKEND).orElse(folder.resolve("ggml-cpu")));
            }
            return library;
        } catch (UnsupportedLibraryException e) {
            throw new StageException(String.valueOf(e.getMessage()), e);
        }
    }

    static SymbolLookup open(Path file) {
        try {
            return SymbolLookup.libraryLookup(file.toAbsolutePath(), PROCESS_ARENA);
        } catch (IllegalArgumentException e) {
            throw cannotLoad(file);
        }
    }

    private static UnsupportedLibraryException cannotLoad(Path file) {
        String cause =
                LoadFailure.of(file)
                        .orElse(
                                "check that it is complete and built for this machine, and that the libraries it needs are installed");
        return new UnsupportedLibraryException(
                "the library %s cannot be loaded: %s".formatted(file, cause));
    }

    private static void initBackends(Symbols symbols, @Nullable Path backends) {
        if (backends != null && symbols.has("ggml_backend_load_all_from_path")) {
            loadBackends(symbols, backends);
        }
        try {
            symbols.ofVoid("llama_backend_init").invokeExact();
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** Unlike {@code ggml_backend_load}, this takes any path on Windows. */
    private static void loadBackends(Symbols symbols, Path folder) {
        try (Arena arena = Arena.ofConfined()) {
            symbols.ofVoid("ggml_backend_load_all_from_path", ADDRESS)
                    .invokeExact(Symbols.path(arena, folder.toString()));
        } catch (Throwable t) {
            throw Symbols.unchecked(t);
        }
    }

    /** The release, as {@code b4916} or {@code v0.5.0}. */
    public String release() {
        return abi.release();
    }

    public Symbols symbols() {
        return symbols;
    }

    /** True if this is the given release or a newer one. */
    public boolean isAtLeast(LlamaRelease oldest) {
        return oldest == LlamaRelease.B4916
                || (abi instanceof AbiVersioned
                        && LlamaVersion.parse(release())
                                        .compareTo(LlamaVersion.parse(oldest.title() + ".0"))
                                >= 0);
    }

    /** True if it can compute a multi-token prediction block. */
    public boolean hasMtp() {
        return mtp != null;
    }

    public @Nullable MtpBindings mtp() {
        return mtp;
    }

    /** True unless this is b4916, which stores attention scores and has no 8-bit KV cache. */
    public boolean hasFlashAttention() {
        return abi instanceof AbiVersioned;
    }

    /** True if only the tail of a model without recurrent layers uses its output matrix. */
    public boolean omitsOutputHead() {
        return abi.omitsOutputHead();
    }

    /** True if it can keep the most used of the experts in RAM on a GPU. */
    public boolean hasExpertCache() {
        return abi instanceof AbiVersioned
                && LlamaVersion.parse(release()).compareTo(ParameterLayout.V1.first()) >= 0;
    }

    /** The maximum number of sequences per stage. */
    public int maxSequences() {
        return abi.maxSequences();
    }

    /**
     * Loads the GPU backends that a filter accepts, which takes some time and memory. Only the
     * first call, or the first call of {@link #gpus}, has an effect.
     */
    public synchronized void loadGpuBackends(GpuBackend.Filter filter) throws StageException {
        if (gpuBackends != null) {
            gpuBackends.load(filter);
        }
    }

    /**
     * The GPUs that are currently usable; empty once any GPU has failed. Loads all GPU backends,
     * unless {@link #loadGpuBackends} has chosen them.
     */
    public synchronized List<Gpu> gpus() throws StageException {
        if (gpuBackends == null || gpuFailed) {
            return List.of();
        }
        gpuBackends.load(new GpuBackend.Filter() {});
        return gpuBackends.gpus();
    }

    /** The backend of one of {@link #gpus}. */
    public synchronized Optional<GpuBackend> backendOf(Gpu gpu) {
        return gpuBackends == null ? Optional.empty() : gpuBackends.backendOf(gpu);
    }

    /** Why GPU backends are not used, with what to do about it. */
    public synchronized List<String> backendFailures() {
        return gpuBackends == null ? List.of() : gpuBackends.failures();
    }

    /** Records a GPU failure; this process uses no GPU afterwards. */
    public void markGpuFailed() {
        gpuFailed = true;
    }

    /** Sets what learns the reason of an abort first. Only for a process that runs one worker. */
    public void onLoadCrash(Consumer<String> listener) {
        loadCrashListener = listener;
        handleCrashes();
    }

    /** Sets what learns it last, and need not return. */
    public void onGpuCrash(Consumer<String> listener) {
        gpuCrashListener = listener;
        handleCrashes();
    }

    private void handleCrashes() {
        CrashHandler.install(
                symbols,
                PROCESS_ARENA,
                reason -> loadCrashListener.andThen(gpuCrashListener).accept(reason));
    }

    /** True after {@link #markGpuFailed} was called. */
    public boolean hasGpuFailed() {
        return gpuFailed;
    }

    public LlamaAbi abi() {
        return abi;
    }

    public LlamaLog log() {
        return log;
    }

    public ModelBindings models() {
        return models;
    }

    public ContextBindings contexts() {
        return contexts;
    }

    public SamplerBindings samplers() {
        return samplers;
    }
}
