package coop.sahkar.worker.llama;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.architecture.ForwardedKv;
import coop.sahkar.model.architecture.GraphTaps;
import coop.sahkar.model.architecture.ShardKeys;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import coop.sahkar.worker.llama.binding.ContextConfig;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.WeightLoading;
import coop.sahkar.worker.llama.binding.WeightPlacement;
import coop.sahkar.worker.llama.kv.RecurrentCheckpoints;
import coop.sahkar.worker.llama.kv.SlidingWindow;
import coop.sahkar.worker.stage.Contention;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageTimes;
import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The weights of one shard, in native memory and never on the Java heap. Several stages may share a
 * model; close it after them. Thread-safe; calls after {@link #close} throw {@link
 * IllegalStateException}.
 */
public final class LlamaModel implements AutoCloseable {
    private static final byte[] MAGIC = "GGUF".getBytes(UTF_8);
    private static final int METADATA_BYTES = 4096;

    /** Serializes loads, so that the errors in llama.cpp's log belong to the current load. */
    private static final ReentrantLock LOAD_LOCK = new ReentrantLock();

    private final LlamaLibrary library;
    private final Path file;
    private final WeightPlacement placement;
    private final boolean mtpLoaded;
    private final Arena arena = Arena.ofShared();
    private final MemorySegment handle;
    private final LlamaVocabulary vocabulary;
    private int openStages;
    private boolean hasGraphHeadroom;
    private volatile @Nullable ComputeThreads threads;

    /** Work with a model that may fail. */
    @FunctionalInterface
    interface Use<T> {
        T run() throws StageException;
    }

    private LlamaModel(
            LlamaLibrary library,
            Path file,
            WeightPlacement placement,
            boolean mtpLoaded,
            MemorySegment raw) {
        this.mtpLoaded = mtpLoaded;
        this.library = library;
        this.file = file;
        this.placement = placement;
        handle = raw.reinterpret(arena, null);
        MemorySegment vocabularyHandle = library.models().vocabulary(handle);
        vocabulary =
                new LlamaVocabulary(library.models(), vocabularyHandle.reinterpret(arena, null));
    }

    /**
     * Loads a shard or a whole model from a GGUF file.
     *
     * @param gpuLayers layers to offload, if the library has a GPU backend; 0 for none
     * @throws StageException if the file is missing, damaged or unsupported
     */
    public static LlamaModel load(LlamaLibrary library, Path file, int gpuLayers)
            throws StageException {
        return load(library, file, new WeightPlacement(gpuLayers, 0, gpuLayers > 0));
    }

    /**
     * Loads a shard with some of its weights on the GPU.
     *
     * @throws StageException if the file is missing, damaged or unsupported
     */
    public static LlamaModel load(LlamaLibrary library, Path file, WeightPlacement placement)
            throws StageException {
        return load(library, file, placement, false);
    }

    /**
     * Loads a shard, and its multi-token prediction block if it has one.
     *
     * @param mtp false to skip the block, as a library without {@link LlamaLibrary#hasMtp} does
     * @throws StageException if the file is missing, damaged or unsupported
     */
    public static LlamaModel load(
            LlamaLibrary library, Path file, WeightPlacement placement, boolean mtp)
            throws StageException {
        return load(library, file, placement, mtp, () -> false);
    }

    /** The same, and fails soon after {@code cancelled} is true. */
    public static LlamaModel load(
            LlamaLibrary library,
            Path file,
            WeightPlacement placement,
            boolean mtp,
            BooleanSupplier cancelled)
            throws StageException {
        return load(library, file, placement, mtp, WeightLoading.READ, cancelled);
    }

    /** Maps a shard for the CPU. It computes more slowly, but its weights take only page cache. */
    public static LlamaModel map(LlamaLibrary library, Path file) throws StageException {
        return load(library, file, WeightPlacement.CPU, false, WeightLoading.MAPPED, () -> false);
    }

    /** Loads a file's tokenizer. Only {@link #vocabulary} and {@link #close} may be called. */
    public static LlamaModel loadVocabulary(LlamaLibrary library, Path file) throws StageException {
        return load(
                library,
                file,
                WeightPlacement.CPU,
                false,
                WeightLoading.VOCABULARY_ONLY,
                () -> false);
    }

    static LlamaModel load(
            LlamaLibrary library,
            Path file,
            WeightPlacement placement,
            boolean mtp,
            WeightLoading weights,
            BooleanSupplier cancelled)
            throws StageException {
        checkFile(file);
        boolean loadMtp = mtp && library.hasMtp();
        MemorySegment raw;
        LOAD_LOCK.lock();
        try {
            library.log().clearErrors();
            raw =
                    library.abi()
                            .loadModel(
                                    file.toAbsolutePath().toString(),
                                    placement,
                                    loadMtp,
                                    weights,
                                    cancelled);
            if (raw.address() == 0) {
                throw cancelled.getAsBoolean()
                        ? new StageException("the load was cancelled")
                        : loadFailure(file, library.log().errors());
            }
        } finally {
            LOAD_LOCK.unlock();
        }
        LlamaModel model = new LlamaModel(library, file, placement, loadMtp, raw);
        if (weights != WeightLoading.VOCABULARY_ONLY) {
            model.checkSupported();
        }
        return model;
    }

    private static void checkFile(Path file) throws StageException {
        try (InputStream in = Files.newInputStream(file)) {
            if (!Arrays.equals(in.readNBytes(MAGIC.length), MAGIC)) {
                throw new StageException(
                        file + " is not a GGUF file; check that the download is complete");
            }
        } catch (IOException e) {
            throw new StageException("the model file " + file + " cannot be read: " + e, e);
        }
    }

    private static StageException loadFailure(Path file, String errors) {
        return new StageException(
                "llama.cpp cannot load "
                        + file
                        + (errors.isEmpty() ? "" : " (" + errors + ")")
                        + "; download the file again, or use a model that this llama.cpp supports");
    }

    private void checkSupported() throws StageException {
        LlamaRelease oldest = architecture().oldestRelease();
        if (!isUntested() && oldest == LlamaRelease.V0_9 && !library.isAtLeast(oldest)) {
            close();
            throw new StageException(
                    "%s needs llama.cpp %s or newer, but this is %s; use the llama.cpp that comes with Sahkar"
                            .formatted(file, oldest.title(), library.release()));
        }
        if (library.models().hasEncoder(handle) || library.abi().isDiffusion(handle)) {
            close();
            throw new StageException(
                    file
                            + " holds a model with an encoder, or a diffusion model; use a model that generates text token by token");
        }
    }

    /** Floats per hidden state. */
    public int width() {
        return library.models().width(handle);
    }

    /** Floats per row of input embeddings; a multiple of the width with DeepStack. */
    int inputWidth() {
        return library.models().inputWidth(handle);
    }

    /** Floats per row that this shard exchanges with other stages. */
    int rowWidth() {
        return width() * rowVectors() + forwardedKeyLength();
    }

    /** The vectors of the model's width in such a row. */
    int rowVectors() {
        return count(ShardKeys.ROW_VECTORS_KEY);
    }

    /** The floats after those vectors; see {@link ForwardedKeys}. */
    int forwardedKeyLength() {
        return metadata(ForwardedKv.LENGTH_KEY).map(Integer::parseInt).orElse(0);
    }

    /** The residual streams between two layers. */
    int residualStreams() {
        return count(architecture().id() + ".hyper_connection.count");
    }

    private int count(String key) {
        return metadata(key).map(Integer::parseInt).orElse(1);
    }

    Architecture architecture() {
        return Architecture.of(metadata("general.architecture").orElse(""));
    }

    /** llama.cpp's name for a layer's output tensor, without the layer's number. */
    String exitTensor() {
        return metadata(ShardKeys.EXIT_KEY).orElse(GraphTaps.DEFAULT_OUTPUT);
    }

    /** See {@link Architecture.Flag#SEPARATE_CACHES}. */
    public boolean needsSeparateCaches() {
        return architecture().has(Architecture.Flag.SEPARATE_CACHES);
    }

    /** True if a shard's multi-token prediction block is loaded. */
    boolean hasMtp() {
        return mtpLoaded
                && metadata("sahkar.model").isPresent()
                && metadata(architecture().id() + ".nextn_predict_layers").isPresent();
    }

    /**
     * The number of layers in this file, without a multi-token prediction block. llama.cpp counts
     * every pass of a looped model's layers, and the manifest does not.
     */
    public int blocks() {
        int counted = library.models().blocks(handle);
        return Math.min(
                counted, metadata("sahkar.block_count").map(Integer::parseInt).orElse(counted));
    }

    /** See {@link Architecture#isUntested}. */
    boolean isUntested() {
        return architecture().isUntested();
    }

    /** The training context length in tokens. */
    public int trainedContext() {
        return library.models().trainedContext(handle);
    }

    /**
     * The maximum number of positions. With learned position embeddings, llama.cpp aborts at the
     * first position that has none. An untested architecture may have them.
     */
    int maxPositions() {
        return architecture().has(Architecture.Flag.LEARNED_POSITIONS) || isUntested()
                ? trainedContext()
                : Integer.MAX_VALUE;
    }

    /**
     * Reads a metadata value as text, such as {@code general.architecture} or {@code
     * tokenizer.chat_template}; empty for arrays and missing keys.
     */
    public Optional<String> metadata(String key) {
        try (Arena callArena = Arena.ofConfined()) {
            MemorySegment name = callArena.allocateFrom(key);
            MemorySegment value = callArena.allocate(METADATA_BYTES);
            int length = library.models().metadata(handle, name, value);
            if (length >= METADATA_BYTES) {
                value = callArena.allocate(length + 1L);
                length = library.models().metadata(handle, name, value);
            }
            return length < 0
                    ? Optional.empty()
                    : Optional.of(
                            new String(
                                    value.asSlice(0, length).toArray(ValueLayout.JAVA_BYTE),
                                    UTF_8));
        }
    }

    /**
     * The model's vocabulary; valid while the model is open.
     *
     * @throws IllegalStateException if this is a middle shard, which has none
     */
    public LlamaVocabulary vocabulary() {
        if (!vocabulary.exists()) {
            throw new IllegalStateException(file + " is a middle shard and holds no vocabulary");
        }
        return vocabulary;
    }

    /**
     * Opens a stage, owned by the calling thread.
     *
     * @param span the layers in this file, out of the whole model's {@code blockCount}
     * @throws StageException if the file has a different number of layers, or memory is
     *     insufficient
     */
    public LlamaStage openStage(Span span, int blockCount, StageOptions options)
            throws StageException {
        return LlamaStage.open(this, span, blockCount, options);
    }

    /** Returns the rows per batch that the memory planned for this shard on a CPU has room for. */
    public int cpuRows(ModelFootprint footprint, StageOptions options) {
        // The other kinds have further buffers for each row; TiledAttention takes that room
        // too.
        if (!library.isAtLeast(LlamaRelease.V0_9)
                || options.kvType() == StageOptions.KvType.Q8_0
                || isHybrid()
                || isUntested()
                || hasMtp()
                || needsSeparateCaches()) {
            return footprint.batchRows();
        }
        int masks = slidingWindow() == SlidingWindow.NONE ? 1 : 2;
        return footprint.promptRowsWithinPlan(options.kvCells(), masks)
                / StageTimes.TILE_ROWS
                * StageTimes.TILE_ROWS;
    }

    /** Opens the stage of a file that holds a whole model. */
    public LlamaStage openUnsplit(StageOptions options) throws StageException {
        return openStage(new Span(0, blocks()), blocks(), options);
    }

    /** True if the model has a recurrent state, with or without a KV cache. */
    boolean isHybrid() {
        return library.abi().isHybrid(handle) || library.abi().isRecurrent(handle);
    }

    /**
     * The {@link SlidingWindow} size; none for a hybrid, whose {@link RecurrentCheckpoints} retain
     * its KV.
     */
    int slidingWindow() {
        int positions = isHybrid() ? 0 : library.abi().slidingWindow(handle);
        return positions > 0 ? positions : SlidingWindow.NONE;
    }

    LlamaLibrary library() {
        return library;
    }

    boolean usesGpu() {
        return placement.gpuLayers() != 0;
    }

    boolean hasHostExperts() {
        return usesGpu() && placement.hostExpertLayers() > 0;
    }

    MemorySegment handle() {
        return handle;
    }

    Path file() {
        return file;
    }

    /** Computes a batch in one of this model's contexts, and returns llama.cpp's result code. */
    int decode(MemorySegment context, MemorySegment batch) {
        return decode(context, batch, _ -> {});
    }

    int decode(MemorySegment context, MemorySegment batch, Consumer<Contention> onTurn) {
        IntSupplier decode = () -> library.abi().decode(library.contexts(), context, batch);
        ComputeThreads pool = threads;
        return pool == null ? decode.getAsInt() : pool.compute(context, decode, onTurn);
    }

    /**
     * Makes all stages of this model compute on a pool. Without one, each batch starts its own
     * threads. Call at most once.
     */
    public synchronized void computeOn(ComputeThreads pool) {
        pool.retain();
        threads = pool;
    }

    /** Opens a context; it counts as open until {@link #onContextClosed}. */
    MemorySegment openContext(ContextConfig config) throws StageException {
        return openContext(config, OptionalInt.empty());
    }

    /** Opens a context, with a {@code llama_pooling_type} if one is given. */
    synchronized MemorySegment openContext(ContextConfig config, OptionalInt pooling)
            throws StageException {
        if (config.options().kvType() == StageOptions.KvType.Q8_0 && !hasGraphHeadroom) {
            GraphHeadroom.add(this);
            hasGraphHeadroom = true;
        }
        return openDependent(
                () -> library.abi().openContext(handle, config, pooling),
                errors ->
                        new StageException(
                                "llama.cpp cannot open a context of %d positions for %s (%s); lower the number of positions, or free memory"
                                        .formatted(config.options().kvCells(), file, errors)));
    }

    /**
     * Opens a native object that refers to this model; it counts as open until {@link
     * #onContextClosed}.
     *
     * @param opener returns NULL on failure
     * @param failure takes the errors in llama.cpp's log
     */
    synchronized MemorySegment openDependent(
            Supplier<MemorySegment> opener, Function<String, StageException> failure)
            throws StageException {
        MemorySegment context;
        LOAD_LOCK.lock();
        try {
            library.log().clearErrors();
            context = opener.get();
            if (context.address() == 0) {
                throw failure.apply(library.log().errors());
            }
        } finally {
            LOAD_LOCK.unlock();
        }
        openStages++;
        return context;
    }

    synchronized void onContextClosed() {
        openStages--;
    }

    /** Runs work on a thread that does not own the model; {@link #close} waits for it. */
    synchronized <T> T whileOpen(Use<T> work) throws StageException {
        if (!arena.scope().isAlive()) {
            throw new StageException("the shard is no longer loaded");
        }
        return work.run();
    }

    /**
     * Frees the weights. A second call does nothing.
     *
     * @throws IllegalStateException if a stage is open or a vocabulary call is running; the model
     *     stays open then
     */
    @Override
    public synchronized void close() {
        if (!arena.scope().isAlive()) {
            return;
        }
        if (openStages > 0) {
            throw new IllegalStateException(
                    "close the %d open stages of %s first".formatted(openStages, file));
        }
        MemorySegment raw = MemorySegment.ofAddress(handle.address());
        arena.close();
        library.models().free(raw);
        Optional.ofNullable(threads).ifPresent(ComputeThreads::release);
    }
}
