package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;

import coop.sahkar.worker.engine.StageException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A loaded llama.cpp. Loading the same one twice is cheap: the system gives the same library again.
 * It stays loaded until the process ends, because its threads and its log outlive any one use of
 * it. Safe for use by many threads.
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

    /** Where a release lies in its own folder, in a clone, and where it was installed. */
    private static final List<String> PLACES = List.of("", "build/bin", "lib", "lib64", "bin");

    /** Never closed: what is loaded here stays loaded. */
    private static final Arena PROCESS = Arena.ofShared();

    private final Symbols symbols;
    private final LlamaAbi abi;
    private final LlamaLog log;
    private final ModelBindings models;
    private final ContextBindings contexts;
    private final SamplerBindings samplers;

    private final @Nullable GgmlDevices cards;
    private final @Nullable Path drivers;
    private final List<String> backendFailures = new ArrayList<>();
    private boolean driversLoaded;
    private volatile boolean cardsFailed;

    private LlamaLibrary(Symbols symbols, LlamaAbi abi, @Nullable Path folder) {
        this.symbols = symbols;
        this.abi = abi;
        cards = abi instanceof AbiVersioned ? new GgmlDevices(symbols) : null;
        drivers = folder == null ? null : folder.resolve("cards");
        models = new ModelBindings(symbols);
        contexts = new ContextBindings(symbols);
        samplers = new SamplerBindings(symbols, abi);
        log = LlamaLog.install(symbols, PROCESS);
    }

    /**
     * The library that comes with this program: the release in its distribution, or, where that has
     * none for this machine or it does not load, the old one.
     *
     * @param home where the distribution was unpacked; null: there is none
     * @param cache where the old one is unpacked
     * @throws StageException if neither is there for this machine, or can be unpacked and loaded
     */
    public static LlamaLibrary bundled(@Nullable Path home, Path cache) throws StageException {
        if (home != null) {
            try {
                return current(home);
            } catch (StageException e) {
                LOG.warn("{}", fallbackWarning(e));
            }
        }
        return old(cache);
    }

    /**
     * Why workers of the distribution at {@code home} use the old library; empty if they do not.
     */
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
        Optional<Path> release = BundledRelease.in(home);
        if (release.isEmpty()) {
            throw new StageException(
                    "this build has no current llama.cpp for %s; build again on this system with a network, or name a release with --llama"
                            .formatted(BundledRelease.here()));
        }
        return inDirectory(release.get());
    }

    /**
     * llama.cpp b4916, which comes as a Java library, unpacked under {@code cache} where needed.
     *
     * @throws StageException if there is none for this platform, or it cannot be unpacked or loaded
     */
    public static LlamaLibrary old(Path cache) throws StageException {
        Path file = BundledLibrary.unpack(cache);
        return load(file, List.of(file), false);
    }

    /**
     * A llama.cpp release that was unpacked, built or installed in {@code directory}: its {@code
     * libllama} with the {@code libggml} files beside it, whose backends (processors, GPUs) are
     * loaded too.
     *
     * @throws StageException if there is no such library, or Sahkar does not know the release
     */
    public static LlamaLibrary inDirectory(Path directory) throws StageException {
        List<Path> files = parts(directory.toAbsolutePath());
        return load(files.getLast(), files, true);
    }

    /** The files of a release that are loaded, in that order; the last is llama itself. */
    static List<Path> parts(Path directory) throws StageException {
        for (String place : PLACES) {
            Path folder = directory.resolve(place);
            if (!place.isEmpty() && !Files.isDirectory(folder)) {
                continue;
            }
            Optional<Path> llama = find(folder, LLAMA);
            if (llama.isPresent()) {
                // What llama needs comes first: Windows would not look for it in this folder.
                List<Path> files = new ArrayList<>();
                find(folder, GGML_BASE).ifPresent(files::add);
                find(folder, GGML).ifPresent(files::add);
                files.add(llama.get());
                return files;
            }
        }
        throw new StageException(
                "no llama.cpp library (libllama.so, libllama.dylib or llama.dll) in "
                        + directory
                        + "; name the folder of an unpacked llama.cpp release");
    }

    private static Optional<Path> find(Path folder, Pattern name) throws StageException {
        if (!Files.isDirectory(folder)) {
            throw new StageException(
                    folder + " is not a folder; name the folder of an unpacked llama.cpp release");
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
            LlamaLibrary library = new LlamaLibrary(symbols, abi, folder);
            start(symbols, folder);
            if (folder != null && library.cards != null && !library.cards.anyDevice()) {
                // ggml skips a backend that does not load, without a message.
                throw cannotLoad(find(folder, CPU_BACKEND).orElse(folder.resolve("ggml-cpu")));
            }
            return library;
        } catch (UnsupportedLibraryException e) {
            throw new StageException(String.valueOf(e.getMessage()), e);
        }
    }

    private static SymbolLookup open(Path file) {
        try {
            return SymbolLookup.libraryLookup(file.toAbsolutePath(), PROCESS);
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

    private static void start(Symbols symbols, @Nullable Path backends) {
        try (Arena arena = Arena.ofConfined()) {
            if (backends != null && symbols.has("ggml_backend_load_all_from_path")) {
                MethodHandle loadAll = symbols.ofVoid("ggml_backend_load_all_from_path", ADDRESS);
                MemorySegment folder = arena.allocateFrom(backends.toString());
                loadAll.invokeExact(folder);
            }
            MethodHandle init = symbols.ofVoid("llama_backend_init");
            init.invokeExact();
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    /** The release, as {@code b4916} or {@code v0.5.0}. */
    public String release() {
        return abi.release();
    }

    /** Sequences one stage can tell apart at most. */
    public int maxSequences() {
        return abi.maxSequences();
    }

    /**
     * The graphics cards that it can compute with now. What the distribution brings to drive them
     * is loaded at the first call, which takes memory and a moment. None, once one has failed.
     */
    public synchronized List<Gpu> cards() throws StageException {
        if (cards == null || cardsFailed) {
            return List.of();
        }
        if (!driversLoaded && drivers != null && Files.isDirectory(drivers)) {
            try (Stream<Path> files = Files.list(drivers)) {
                for (Path driver : files.sorted().toList()) {
                    if (!cards.load(driver)) {
                        LOG.debug("{} does not load", driver);
                        LoadFailure.of(driver)
                                .ifPresent(cause ->
                                        backendFailures.add(
                                                "%s cannot be loaded: %s"
                                                        .formatted(driver.getFileName(), cause)));
                    }
                }
            } catch (IOException e) {
                throw new StageException("the folder " + drivers + " cannot be read: " + e, e);
            }
        }
        driversLoaded = true;
        return cards.list();
    }

    /** Why GPU backends did not load in {@link #cards}, with what to install. */
    public synchronized List<String> backendFailures() {
        return List.copyOf(backendFailures);
    }

    /** A card has not computed what it should have: none is used any more in this process. */
    public void cardFailed() {
        cardsFailed = true;
    }

    /** Has this process begin anew, without cards, if one of their drivers ends it. */
    public void restartIfDriversFail() {
        GpuCrashRestart.arm(symbols, PROCESS);
    }

    /** Whether that was said. */
    public boolean cardHasFailed() {
        return cardsFailed;
    }

    LlamaAbi abi() {
        return abi;
    }

    LlamaLog log() {
        return log;
    }

    ModelBindings models() {
        return models;
    }

    ContextBindings contexts() {
        return contexts;
    }

    SamplerBindings samplers() {
        return samplers;
    }
}
