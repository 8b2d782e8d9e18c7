package coop.sahkar.worker.llama;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.WindowProfile;
import coop.sahkar.worker.llama.binding.ContextConfig;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.RecurrentStateBindings;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.kv.KvSerializer;
import coop.sahkar.worker.llama.kv.PartFile;
import coop.sahkar.worker.llama.kv.PartRange;
import coop.sahkar.worker.llama.kv.RecurrentCheckpoints;
import coop.sahkar.worker.llama.kv.SlidingWindow;
import coop.sahkar.worker.llama.kv.StateParts;
import coop.sahkar.worker.llama.kv.StateSnapshots;
import coop.sahkar.worker.llama.sampling.Candidates;
import coop.sahkar.worker.llama.sampling.LlamaSampler;
import coop.sahkar.worker.llama.sampling.TokenTexts;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Contention;
import coop.sahkar.worker.stage.DiskCopy;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.KvCacheFullException;
import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A shard and its KV cache, computed by llama.cpp. Owned by the thread that opens it; other threads
 * get {@link WrongThreadException}.
 *
 * <p>A batch is always computed in one pass ({@code n_ubatch = maxRows}), so that a chain of stages
 * performs the same arithmetic in the same order as the unsplit model.
 */
public final class LlamaStage implements Stage {
    private static final Logger LOG = LoggerFactory.getLogger(LlamaStage.class);

    /** llama.cpp moves a bounded number of cells per defragmentation. */
    private static final int MAX_COMPACTIONS = 4;

    /** {@code llama_decode} rejected the input before computing, so no device is at fault. */
    private static final int INVALID_BATCH = -1;

    /**
     * {@code llama_decode} could not allocate its buffers, as when a game has taken the GPU's
     * memory.
     */
    private static final int ALLOCATION_FAILED = -2;

    private final Thread owner = Thread.currentThread();
    private final Arena arena = Arena.ofConfined();
    private final LlamaModel model;
    private final LlamaLibrary library;
    private final MemorySegment context;
    private final StageShape shape;
    private final String kvFormat;
    private final boolean separateCaches;
    private final Batch batch;
    private final RowValidator rowValidator;
    private final HiddenStateInjector injector;
    private final HiddenStateTap tap;
    private final @Nullable TiledAttention attention;
    private final SlidingWindow window;
    private final KvSerializer serializer;
    private final @Nullable Candidates candidates;
    private final TokenTexts tokenTexts;

    /** Null unless the model is hybrid. */
    private final @Nullable RecurrentCheckpoints checkpoints;

    /** Null unless this is a tail with its model's multi-token prediction block. */
    private final @Nullable MtpDrafter mtp;

    /** How many positions each sequence holds. */
    private final int[] lengths;

    /** The image rows among them. */
    private final ImageSpans[] images;

    private Contention contention = Contention.NONE;

    private LlamaStage(LlamaModel model, Span span, int blockCount, StageOptions options)
            throws StageException {
        this.model = model;
        library = model.library();
        boolean tail = span.isTail(blockCount);
        int vocabulary = span.isHead() || tail ? model.vocabulary().size() : 0;
        separateCaches = model.needsSeparateCaches();
        StreamRows streamRows = newStreamRows(options.maxRows());
        injector =
                new HiddenStateInjector(
                        model,
                        span.isHead(),
                        streamRows,
                        ForwardedKeys.of(model, options.maxRows(), arena));
        tap = newTap(tail, (long) options.maxRows() * model.rowWidth() * Float.BYTES, streamRows);
        attention = TiledAttention.of(model, options, arena);
        StageOutput output =
                tail
                        ? StageOutput.LOGITS
                        : StageOutput.beforeTail(
                                model, span.isHead(), contextSequences(model, options));
        context = openContext(options, output).reinterpret(arena, null);
        lengths = new int[options.maxSequences()];
        checkpoints = model.isHybrid() ? newCheckpoints(options.maxSequences()) : null;
        window =
                new SlidingWindow(
                        library,
                        context,
                        model.slidingWindow(),
                        windowCells(model, options),
                        lengths);
        serializer = new KvSerializer(library, model.architecture(), context, window, checkpoints);
        shape =
                new StageShape(
                        span,
                        blockCount,
                        model.rowWidth(),
                        vocabulary,
                        library.contexts().cells(context)
                                / (separateCaches ? options.maxSequences() : 1),
                        options.maxSequences(),
                        options.maxRows());
        kvFormat =
                "layers %s, llama.cpp %s %s%s"
                        .formatted(
                                span,
                                library.release(),
                                options.kvType(),
                                library.abi().flashAttention(options) ? " flash" : "");
        batch = new Batch(shape, span.isHead() || injector.isActive(), output, arena);
        rowValidator = new RowValidator(shape, model.maxPositions(), model.inputWidth());
        candidates = tail ? new Candidates(vocabulary, arena) : null;
        tokenTexts =
                new TokenTexts(
                        vocabulary,
                        token -> model.vocabulary().pieceWithSpecial(token),
                        token -> model.vocabulary().isEndOfGeneration(token));
        images = new ImageSpans[options.maxSequences()];
        Arrays.fill(images, ImageSpans.NONE);
        mtp = tail ? MtpDrafter.open(model, context, options, attention, arena) : null;
    }

    private @Nullable StreamRows newStreamRows(int maxRows) {
        int streams = model.residualStreams();
        return model.rowVectors() > streams
                ? new StreamRows(library.contexts(), model.width(), streams, maxRows, arena)
                : null;
    }

    private HiddenStateTap newTap(boolean tail, long bytes, @Nullable StreamRows streamRows) {
        if (tail) {
            return HiddenStateTap.ofNorm(library.contexts(), injector, bytes, arena);
        }

        return HiddenStateTap.ofBlock(
                library.contexts(),
                model.exitTensor(),
                model.blocks() - 1,
                streamRows,
                injector,
                bytes,
                arena);
    }

    private RecurrentCheckpoints newCheckpoints(int sequences) {
        RecurrentStateBindings states = library.contexts().recurrentStates();
        StateSnapshots snapshots =
                separateCaches && states != null ? new StateSnapshots(states, context) : null;
        return new RecurrentCheckpoints(library.abi(), context, sequences, snapshots);
    }

    static LlamaStage open(LlamaModel model, Span span, int blockCount, StageOptions requested)
            throws StageException {
        StageOptions options = withinLimits(model, requested);
        if (model.blocks() != span.length() || span.end() > blockCount) {
            throw new StageException(
                    "%s has %d layers, which does not match layers %s of %d"
                            .formatted(model.file(), model.blocks(), span, blockCount));
        }
        int sequences =
                model.slidingWindow() == SlidingWindow.NONE
                        ? contextSequences(model, options)
                        : 2 * options.maxSequences() + 1;
        if (sequences > model.library().maxSequences()) {
            throw new StageException(
                    "llama.cpp %s supports at most %d sequences, not %d"
                            .formatted(
                                    model.library().release(),
                                    model.library().maxSequences(),
                                    sequences));
        }
        return new LlamaStage(model, span, blockCount, options);
    }

    /** Limits the separate caches, and batches of several residual streams to one frame. */
    private static StageOptions withinLimits(LlamaModel model, StageOptions options) {
        int sequences =
                model.needsSeparateCaches() ? Architecture.MAX_SEPARATE_CACHES : Integer.MAX_VALUE;
        int rows =
                model.rowWidth() > model.width()
                        ? Limits.MAX_FRAME_BYTES / (model.rowWidth() * Float.BYTES)
                        : Integer.MAX_VALUE;
        return new StageOptions(
                options.threads(),
                options.kvCells(),
                Math.min(options.maxSequences(), sequences),
                Math.min(options.maxRows(), rows),
                options.kvType(),
                options.expertCache());
    }

    private static int contextSequences(LlamaModel model, StageOptions options) {
        int userSequences = options.maxSequences();
        if (windowCells(model, options) != SlidingWindow.UNBOUNDED) {
            return WindowProfile.windows(model.slidingWindow(), userSequences);
        }
        int scratch = model.slidingWindow() == SlidingWindow.NONE ? 0 : 1;
        return model.isHybrid() && !model.needsSeparateCaches()
                ? RecurrentCheckpoints.totalSequences(userSequences)
                : userSequences + scratch;
    }

    /** The cells of a sliding-window layer, if they are fewer than those of the other layers. */
    private static int windowCells(LlamaModel model, StageOptions options) {
        if (model.slidingWindow() == SlidingWindow.NONE || !model.architecture().freesWindows()) {
            return SlidingWindow.UNBOUNDED;
        }
        int cells =
                WindowProfile.cells(
                        model.slidingWindow(),
                        options.maxSequences(),
                        options.maxRows(),
                        options.kvCells());
        return cells < options.kvCells() ? cells : SlidingWindow.UNBOUNDED;
    }

    private MemorySegment openContext(StageOptions options, StageOutput output)
            throws StageException {
        int maxOutputs =
                switch (output) {
                    case LOGITS ->
                            model.usesGpu()
                                    ? Math.min(BatchInput.MAX_LOGIT_ROWS, options.maxRows())
                                    : options.maxRows();
                    case NO_ROWS -> 1;
                    case POOLED, UNUSED_LOGITS -> options.maxRows();
                };
        try {
            MemorySegment opened =
                    model.openContext(
                            new ContextConfig(
                                    options,
                                    contextSequences(model, options),
                                    output == StageOutput.POOLED,
                                    (attention == null ? tap : attention.and(tap)).pointer(arena),
                                    model.usesGpu(),
                                    separateCaches,
                                    windowCells(model, options) != SlidingWindow.UNBOUNDED,
                                    maxOutputs,
                                    false));
            if (output == StageOutput.NO_ROWS) {
                Objects.requireNonNull(library.mtp()).setOutput(opened, true, false);
            }
            return opened;
        } catch (StageException e) {
            arena.close();
            throw e;
        }
    }

    @Override
    public StageShape shape() {
        return shape;
    }

    /** The size of a sequence's KV cache and recurrent states, as llama.cpp serializes them. */
    long serializedBytes(int sequence) {
        return library.contexts().stateBytes(context, sequence);
    }

    /** How often {@link TiledAttention} has computed a layer's attention. */
    long tiledNodes() {
        return attention == null ? 0 : attention.computedNodes();
    }

    /** Lets a tap read the output of every layer in later batches. */
    void observe(LayerTap layers) {
        tap.observe(layers);
    }

    /**
     * {@inheritDoc}
     *
     * <p>In this implementation, a failed batch of text leaves its sequences unchanged.
     */
    @Override
    public void compute(BatchInput rows) throws StageException {
        requireOwner();
        rowValidator.validate(rows, lengths);
        if (separateCaches
                && IntStream.range(0, rows.count())
                        .anyMatch(row ->
                                rows.sequence[row] != rows.sequence[0]
                                        || rows.sharedWith[row] != 0)) {
            throw new StageException("a batch has several sequences; this model takes one");
        }
        if (shape.isTail() && model.usesGpu() && !rows.hasLogitRoom(0)) {
            throw new StageException(
                    "a batch requests logits for more than %d rows"
                            .formatted(BatchInput.MAX_LOGIT_ROWS));
        }
        ImageSpan image = rows.image();
        if (image == null) {
            compute(rows, rows.hidden);
        } else {
            computeImage(rows, image);
        }
    }

    private void computeImage(BatchInput rows, ImageSpan image) throws StageException {
        int sequence = rows.sequence[0];
        rowValidator.validateImage(rows, image, images[sequence]);
        if (image.tile().columns() > 0 && window.positions() != SlidingWindow.NONE) {
            throw new StageException(
                    "images with M-RoPE are not supported for a model with a sliding window");
        }
        images[sequence] = images[sequence].append(image);
        library.contexts().setCausal(context, image.tile().causal());
        try {
            compute(rows, shape.isHead() ? rows.imageRows() : rows.hidden);
        } finally {
            library.contexts().setCausal(context, true);
        }
    }

    private void compute(BatchInput rows, MemorySegment embeddings) throws StageException {
        if (checkpoints != null) {
            checkpoints.save(rows, lengths);
        }
        window.makeRoom(rows.count());
        if (mtp != null) {
            mtp.beforeBatch();
        }
        MemorySegment input = injector.expect(rows, shape.width(), embeddings);
        MemorySegment nativeBatch = batch.fill(rows, input, sequence -> images[sequence]);
        long hiddenBytes =
                (long) rowsToCapture(rows)
                        * (shape.isTail() ? model.width() : shape.width())
                        * Float.BYTES;
        int code = decode(nativeBatch, hiddenBytes);
        for (int i = 0; i < MAX_COMPACTIONS && mayFitAfterCompaction(code, rows.count()); i++) {
            if (!library.abi().compact(context)) {
                break;
            }
            code = decode(nativeBatch, hiddenBytes);
        }
        Throwable incomplete = attention == null ? null : attention.takeFailure();
        if (incomplete != null) {
            rollBackBatch(rows);
            throw new StageException("the attention of a batch failed: " + incomplete, incomplete);
        }
        if (code != 0 || (hiddenBytes > 0 && !tap.captured()) || !injector.wasInjected()) {
            rollBackBatch(rows);
            throw failure(code, rows.count());
        }
        for (int row = 0; row < rows.count(); row++) {
            rows.forEachSequence(row, sequence -> grow(sequence, 1));
        }
        if (mtp != null) {
            mtp.afterBatch(rows);
        }
    }

    @Override
    public boolean hasMtp() {
        return mtp != null && mtp.isActive();
    }

    @Override
    public MtpDrafts predict(int row, int token, int count) {
        requireOwner();
        return mtp == null ? MtpDrafts.NONE : mtp.predict(row, token, count);
    }

    private void grow(int sequence, int positions) {
        window.onGrown(sequence, lengths[sequence], lengths[sequence] + positions);
        lengths[sequence] += positions;
    }

    @Override
    public boolean recurrent() {
        return checkpoints != null;
    }

    @Override
    public boolean uploadsWeights() {
        return model.hasHostExperts();
    }

    @Override
    public Contention contention() {
        return contention;
    }

    @Override
    public boolean needsCheckpoints() {
        return recurrent() || window.isBounded();
    }

    @Override
    public int minRollback(int sequence) {
        return window.minRollback(sequence);
    }

    /** {@inheritDoc} llama.cpp would compute sequences with separate caches in several passes. */
    @Override
    public boolean mixesSequences() {
        return !separateCaches;
    }

    /** The number of rows whose hidden states must be captured. */
    private int rowsToCapture(BatchInput rows) {
        if (!shape.isTail()) {
            return rows.count();
        }
        return rows.embeddingsRequested() ? batch.logitsBefore(rows.count()) : 0;
    }

    private int decode(MemorySegment nativeBatch, long hiddenBytes) {
        tap.arm(hiddenBytes);
        Throwable ofMtp = attention == null ? null : attention.takeFailure();
        if (ofMtp != null) {
            LOG.warn(
                    "The attention of a multi-token prediction failed, which spoils only drafts",
                    ofMtp);
        }
        return model.decode(context, nativeBatch, met -> contention = met);
    }

    /**
     * Sequences may share cells, so the sum of their lengths is an upper bound on the cells used.
     */
    private boolean mayFitAfterCompaction(int code, int rows) {
        return library.abi().isKvCacheFull(code)
                && IntStream.of(lengths).sum() + rows <= shape.kvCells();
    }

    /** Restores the sequences of a failed batch to their previous lengths. */
    private void rollBackBatch(BatchInput rows) {
        for (int row = 0; row < rows.count(); row++) {
            rows.forEachSequence(row, sequence -> truncateTo(sequence, lengths[sequence]));
        }
    }

    private StageException failure(int code, int rows) {
        if (library.abi().isKvCacheFull(code)) {
            return new KvCacheFullException(
                    "the KV cache of %d positions has no room for %d more; release sequences"
                            .formatted(shape.kvCells(), rows));
        }
        if (code == ALLOCATION_FAILED) {
            throw new StageLostException(
                    "no memory is left for a batch of %d rows".formatted(rows));
        }
        if (code != 0) {
            if (model.usesGpu() && code != INVALID_BATCH) {
                library.markGpuFailed();
                throw new StageLostException(
                        "the GPU failed to compute a batch of %d rows (code %d)"
                                .formatted(rows, code));
            }
            return new StageException(
                    "llama.cpp rejected a batch of %d rows (code %d); see its log for the reason"
                            .formatted(rows, code));
        }
        Throwable cause = tap.failure();
        if (!injector.wasInjected()) {
            return new StageException(
                    "llama.cpp %s builds a different graph for %s than the shard expects; use"
                                    .formatted(library.release(), model.file())
                            + " the llama.cpp that comes with Sahkar");
        }
        String message =
                shape.isTail()
                        ? "llama.cpp did not produce the output norm result of "
                                + model.file()
                                + "; this model cannot provide embeddings"
                        : "llama.cpp did not produce the hidden states of layer "
                                + (shape.span().length() - 1)
                                + " of "
                                + model.file()
                                + "; this architecture cannot be split into stages";
        return cause == null ? new StageException(message) : new StageException(message, cause);
    }

    @Override
    public MemorySegment hiddenStates() {
        requireOwner();
        if (shape.isTail()) {
            throw new IllegalStateException("the tail outputs logits, not hidden states");
        }
        if (!tap.captured()) {
            throw new IllegalStateException("no batch has been computed");
        }
        return tap.hidden();
    }

    @Override
    public MemorySegment embedding(int row) {
        requireOwner();
        if (!shape.isTail() || !batch.hasLogits(row) || !tap.captured()) {
            throw new IllegalStateException("no embedding was requested for row " + row);
        }
        long bytes = (long) model.width() * Float.BYTES;
        return tap.hidden().asSlice(batch.logitsBefore(row) * bytes, bytes);
    }

    @Override
    public MemorySegment logits(int row) {
        requireOwner();
        if (!shape.isTail() || !batch.hasLogits(row)) {
            throw new IllegalArgumentException("row " + row + " of the last batch has no logits");
        }
        MemorySegment logits = library.contexts().logits(context, row);
        if (logits.address() == 0) {
            throw new IllegalStateException("llama.cpp has no logits for row " + row);
        }
        long bytes = (long) shape.vocabularySize() * Float.BYTES;
        return logits.reinterpret(bytes, arena, null).asReadOnly();
    }

    @Override
    public int truncate(int sequence, int position) {
        requireOwner();
        requireSequence(sequence);
        if (position < 0) {
            throw new IllegalArgumentException("position " + position);
        }
        if (position < lengths[sequence]) {
            truncateTo(sequence, position);
        }
        return lengths[sequence];
    }

    @Override
    public int truncate(int sequence, int position, OffloadedKv checkpoint) {
        requireOwner();
        requireSequence(sequence);
        int length = checkpoint.positions();
        RecurrentStateBindings states = library.contexts().recurrentStates();
        if (states == null
                || position >= lengths[sequence]
                || rollbackLength(sequence, position) >= length) {
            return truncate(sequence, position);
        }
        if (checkpoints == null) {
            window.beforeCheckpointRestore(sequence, length);
        }
        if (!(checkpoint instanceof LlamaOffloadedKv saved)
                || !saved.parts().read(0, state -> states.restore(context, state, sequence))) {
            return truncate(sequence, 0);
        }
        if (checkpoints == null) {
            window.setMinRollback(sequence, length);
            window.pin(sequence);
        } else {
            // The recurrent state now ends there, so llama.cpp can remove the later KV cells.
            library.abi().truncate(context, sequence, images[sequence].ropeEnd(length));
            checkpoints.discardAfter(sequence, length);
        }
        setLength(sequence, length);
        return length;
    }

    /** Returns the positions that a truncation without a checkpoint keeps. */
    private int rollbackLength(int sequence, int position) {
        if (checkpoints != null) {
            return checkpoints.rollbackLength(sequence, position);
        }
        int length = images[sequence].separablePrefix(position);
        return length < window.minRollback(sequence) ? 0 : length;
    }

    @Override
    public @Nullable OffloadedKv checkpoint(int sequence, long maxBytes) {
        return checkpointTo(sequence, inMemory(maxBytes));
    }

    @Override
    public @Nullable OffloadedKv checkpoint(int sequence, KvDisk disk) {
        return checkpointTo(sequence, onDisk(disk));
    }

    private @Nullable OffloadedKv checkpointTo(int sequence, Allocator allocator) {
        requireOwner();
        requireSequence(sequence);
        RecurrentStateBindings states = library.contexts().recurrentStates();
        boolean separable =
                images[sequence].separablePrefix(lengths[sequence]) == lengths[sequence];
        if (!needsCheckpoints() || states == null || !canSerialize() || !separable) {
            return null;
        }
        long bytes = states.bytes(context, sequence);
        StateParts parts = bytes > 0 ? allocator.allocate(new PartFile(), bytes) : null;
        if (parts == null) {
            return null;
        }
        if (!parts.add(PartRange.WHOLE, bytes, state -> states.save(context, state, sequence))) {
            parts.close();
            return null;
        }
        return describe(sequence, List.of(PartRange.WHOLE), parts, null);
    }

    private LlamaOffloadedKv describe(
            int sequence,
            List<PartRange> ranges,
            StateParts parts,
            MtpDrafter.@Nullable Saved block) {
        return new LlamaOffloadedKv(
                kvFormat,
                lengths[sequence],
                window.minRollback(sequence),
                images[sequence],
                ranges,
                parts,
                block);
    }

    /** A sliding window is saved in parts, and a recurrent state cannot be split. */
    private boolean canSerialize() {
        return checkpoints == null || window.positions() == SlidingWindow.NONE;
    }

    private void truncateTo(int sequence, int position) {
        if (checkpoints == null) {
            int length = rollbackLength(sequence, position);
            window.truncate(sequence, images[sequence].ropeEnd(length));
            setLength(sequence, length);
        } else {
            setLength(sequence, checkpoints.rollBack(sequence, position));
        }
    }

    private void setLength(int sequence, int length) {
        lengths[sequence] = length;
        images[sequence] = images[sequence].within(length);
        if (mtp != null) {
            mtp.truncate(sequence, length);
        }
    }

    /** True if the first {@code end} positions of a sequence can be copied without the others. */
    private boolean isSeparable(int sequence, int end) {
        return end == lengths[sequence]
                || (checkpoints == null && rollbackLength(sequence, end) == end);
    }

    @Override
    public boolean copyPrefix(int from, int to, int end) {
        requireOwner();
        requireSequence(from);
        requireSequence(to);
        if (end < 0 || end > lengths[from] || lengths[to] != 0) {
            throw new IllegalArgumentException(
                    "sequence %d has %d positions and sequence %d has %d: cannot share %d"
                            .formatted(from, lengths[from], to, lengths[to], end));
        }
        if (!isSeparable(from, end)) {
            return false;
        }
        if (separateCaches) {
            return end == 0 || (copyThroughHost(from, to) && truncate(to, end) == end);
        }
        branch(from, to, 0, end);
        return true;
    }

    /** Between separate caches, llama.cpp would defer a copy until the next batch. */
    private boolean copyThroughHost(int from, int to) {
        try (LlamaOffloadedKv copy = save(from, inMemory(Long.MAX_VALUE), new PartFile())) {
            return copy != null && restore(copy, to, copy.positions());
        }
    }

    @Override
    public void branch(int from, int to, int shared, int end) {
        requireSequence(from);
        boolean splitsState = (checkpoints != null && shared > 0) || !isSeparable(from, end);
        boolean valid = shared <= end && end <= lengths[from] && !splitsState;
        // A pruned window may have left a gap between the two, so that all must be copied.
        int kept =
                valid
                        ? truncate(
                                to,
                                shared < window.minRollback(from) - window.positions() ? 0 : shared)
                        : 0;
        if (!valid || (kept != shared && !window.isBounded())) {
            throw new IllegalArgumentException(
                    "sequence %d cannot get positions %d to %d of sequence %d"
                            .formatted(to, shared, end, from));
        }
        if (end > kept) {
            images[to] = images[from].within(end);
            if (checkpoints == null) {
                library.abi()
                        .copy(context, from, to, images[to].ropeEnd(kept), images[to].ropeEnd(end));
            } else {
                library.abi().copyAll(context, from, to);
                checkpoints.onCopied(to, end);
            }
            if (kept == 0) {
                window.setMinRollback(to, window.minRollback(from));
            }
            if (mtp != null) {
                mtp.branch(from, to, kept, end);
            }
            grow(to, end - kept);
        }
    }

    @Override
    public boolean supportsDraftTrees() {
        return !library.abi().needsContiguousCells() && !separateCaches;
    }

    @Override
    public boolean beginDrafts(int sequence) {
        requireOwner();
        requireSequence(sequence);
        return checkpoints != null && checkpoints.beginDrafts(sequence, lengths[sequence]);
    }

    /** {@inheritDoc} A hybrid model loses its {@link RecurrentCheckpoints}. */
    @Override
    public @Nullable OffloadedKv offload(int sequence, long maxBytes) {
        return offload(sequence, maxBytes, null);
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, KvDisk disk) {
        return offload(sequence, disk, null);
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, long maxBytes, @Nullable DiskCopy copy) {
        return offloadTo(sequence, inMemory(maxBytes), copy);
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, KvDisk disk, @Nullable DiskCopy copy) {
        return offloadTo(sequence, onDisk(disk), copy);
    }

    private @Nullable OffloadedKv offloadTo(
            int sequence, Allocator allocator, @Nullable DiskCopy copy) {
        requireOwner();
        requireSequence(sequence);
        LlamaOffloadedKv offloaded =
                save(sequence, allocator, copy instanceof PartFile file ? file : new PartFile());
        if (offloaded != null) {
            truncate(sequence, 0);
        }
        return offloaded;
    }

    /** Finds space for a serialized sequence. */
    private interface Allocator {
        @Nullable StateParts allocate(PartFile file, long bytes);
    }

    private static Allocator inMemory(long maxBytes) {
        return (file, bytes) -> bytes > maxBytes ? null : new StateParts(file, false);
    }

    private static Allocator onDisk(KvDisk disk) {
        return (file, bytes) -> file.open(disk, bytes) ? new StateParts(file, true) : null;
    }

    private @Nullable LlamaOffloadedKv save(int sequence, Allocator allocator, PartFile file) {
        if (lengths[sequence] == 0 || !canSerialize()) {
            return null;
        }
        window.prune(sequence); // so that there is always room to restore it
        List<PartRange> ranges =
                serializer.divide(sequence, images[sequence], lengths[sequence], file);
        long bytes = serializer.bytes(sequence, ranges);
        long mtpBytes = mtp == null ? 0 : mtp.savedBytes(sequence);
        StateParts parts = bytes > 0 ? allocator.allocate(file, bytes + mtpBytes) : null;
        if (parts == null) {
            return null;
        }
        boolean saved = serializer.save(sequence, ranges, parts);
        MtpDrafter.Saved block = saved && mtp != null ? mtp.save(sequence, parts) : null;
        LlamaOffloadedKv offloaded = describe(sequence, ranges, parts, block);
        if (!saved || offloaded.isLost()) {
            offloaded.close();
            return null;
        }
        return offloaded;
    }

    @Override
    public boolean restore(OffloadedKv kv, int sequence, int positions) {
        requireOwner();
        requireSequence(sequence);
        if (lengths[sequence] != 0) {
            throw new IllegalArgumentException("sequence %d is not empty".formatted(sequence));
        }
        if (!(kv instanceof LlamaOffloadedKv offloaded) || !offloaded.format().equals(kvFormat)) {
            return false;
        }
        int length = offloaded.positionsToRestore(positions);
        int end = offloaded.images().ropeEnd(length);
        StateParts parts = offloaded.parts();
        window.makeRoom(window.prunedCells());
        if (!serializer.restore(parts, offloaded.ranges(), end, sequence)
                && !(library.abi().compact(context)
                        && serializer.restore(parts, offloaded.ranges(), end, sequence))) {
            return false;
        }
        images[sequence] = offloaded.images();
        window.setMinRollback(sequence, offloaded.minRollback());
        MtpDrafter.Saved saved = offloaded.mtp();
        if (mtp != null && saved != null) {
            mtp.restore(saved, parts, sequence);
        }
        setLength(sequence, length);
        return true;
    }

    @Override
    public TokenSampler newSampler(Sampling sampling) {
        requireOwner();
        if (candidates == null) {
            throw new IllegalStateException("only the tail samples");
        }
        return new LlamaSampler(library.samplers(), candidates, tokenTexts, sampling);
    }

    private void requireSequence(int sequence) {
        if (sequence < 0 || sequence >= lengths.length) {
            throw new IllegalArgumentException(
                    "sequence %d; this stage has 0 to %d".formatted(sequence, lengths.length - 1));
        }
    }

    private void requireOwner() {
        if (Thread.currentThread() != owner) {
            throw new WrongThreadException("the stage belongs to the thread " + owner.getName());
        }
        if (!arena.scope().isAlive()) {
            throw new IllegalStateException("the stage is closed");
        }
    }

    /** Frees the KV cache. A second call does nothing. */
    @Override
    public void close() {
        if (Thread.currentThread() == owner && !arena.scope().isAlive()) {
            return;
        }
        requireOwner();
        if (checkpoints != null) {
            checkpoints.close();
        }
        if (mtp != null) {
            mtp.close();
        }
        if (attention != null) {
            attention.close();
        }
        library.contexts().free(context);
        arena.close();
        model.onContextClosed();
    }
}
