package coop.sahkar.worker.llama;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.engine.BatchInput;
import coop.sahkar.worker.engine.OffloadedKv;
import coop.sahkar.worker.engine.Sampling;
import coop.sahkar.worker.engine.Stage;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.engine.StageLostException;
import coop.sahkar.worker.engine.StageShape;
import coop.sahkar.worker.engine.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A shard with its KV cache, computed by llama.cpp. The thread that opens it owns it: any other
 * gets {@link WrongThreadException}.
 *
 * <p>A batch always goes through in one pass ({@code n_ubatch = maxRows}), so that a chain of
 * stages and the whole model do the same arithmetic in the same order.
 */
public final class LlamaStage implements Stage {
    /** llama.cpp moves a bounded number of cells each time it compacts. */
    private static final int MAX_COMPACTIONS = 4;

    /** Of a shard's metadata: what the output of a block is called where it is not as usual. */
    private static final String EXIT_KEY = "sahkar.exit";

    private static final String USUAL_EXIT = "l_out";

    private final Thread owner = Thread.currentThread();
    private final Arena arena = Arena.ofConfined();
    private final LlamaModel model;
    private final LlamaLibrary library;
    private final MemorySegment context;
    private final StageShape shape;
    private final String format;
    private final Batch batch;
    private final RowValidator check;
    private final DeferredInput late;
    private final HiddenStateInjector entry;
    private final HiddenStateTap tap;
    private final SlidingWindow window;
    private final KvSerializer saved;
    private final @Nullable Candidates candidates;

    /** Only of a hybrid model. */
    private final @Nullable RecurrentCheckpoints checkpoints;

    /** How many positions each sequence holds. */
    private final int[] lengths;

    private LlamaStage(LlamaModel model, Span span, int blockCount, StageOptions options)
            throws StageException {
        this.model = model;
        library = model.library();
        boolean tail = span.isTail(blockCount);
        int vocabulary = span.isHead() || tail ? model.vocabulary().size() : 0;
        long hiddenBytes = (long) options.maxRows() * model.width() * Float.BYTES;
        late = new DeferredInput(library.contexts(), model, span.isHead(), arena);
        entry = HiddenStateInjector.of(model, span.isHead(), late);
        late.overwrites(entry.overwrites());
        tap =
                tail
                        ? HiddenStateTap.ofNorm(library.contexts(), late, entry, hiddenBytes, arena)
                        : HiddenStateTap.ofBlock(
                                library.contexts(),
                                model.metadata(EXIT_KEY).orElse(USUAL_EXIT)
                                        + "-"
                                        + (span.length() - 1),
                                late,
                                entry,
                                hiddenBytes,
                                arena);
        context = openContext(model, options, !tail).reinterpret(arena, null);
        checkpoints =
                model.hybrid()
                        ? new RecurrentCheckpoints(library.abi(), context, options.maxSequences())
                        : null;
        window = new SlidingWindow(library.abi(), context, model.window(), options.maxSequences());
        saved = new KvSerializer(library, context, window);
        shape =
                new StageShape(
                        span,
                        blockCount,
                        model.width(),
                        vocabulary,
                        library.contexts().cells(context),
                        options.maxSequences(),
                        options.maxRows());
        format =
                "llama.cpp %s %s%s"
                        .formatted(
                                library.release(),
                                options.kvType(),
                                library.abi().flashAttention(options) ? " flash" : "");
        batch = new Batch(shape, span.isHead() || entry.overwrites(), arena);
        check = new RowValidator(shape, model.mostPositions());
        candidates = tail ? new Candidates(vocabulary, arena) : null;
        lengths = new int[options.maxSequences()];
    }

    static LlamaStage open(LlamaModel model, Span span, int blockCount, StageOptions options)
            throws StageException {
        if (model.blocks() != span.length() || span.end() > blockCount) {
            throw new StageException(
                    "%s holds %d blocks, not the blocks %s of %d"
                            .formatted(model.file(), model.blocks(), span, blockCount));
        }
        int twins = model.window() == SlidingWindow.NONE ? 0 : options.maxSequences();
        int sequences = sequences(model, options) + twins;
        if (sequences > model.library().maxSequences()) {
            throw new StageException(
                    "llama.cpp %s tells at most %d sequences apart, not %d"
                            .formatted(
                                    model.library().release(),
                                    model.library().maxSequences(),
                                    sequences));
        }
        return new LlamaStage(model, span, blockCount, options);
    }

    private static int sequences(LlamaModel model, StageOptions options) {
        int served = options.maxSequences();
        int scratch = model.window() == SlidingWindow.NONE ? 0 : 1;
        return model.hybrid() ? RecurrentCheckpoints.sequences(served) : served + scratch;
    }

    private MemorySegment openContext(LlamaModel model, StageOptions options, boolean hiddenStates)
            throws StageException {
        try {
            return model.openContext(
                    new ContextConfig(
                            options,
                            sequences(model, options),
                            // A hybrid one would compute each sequence apart.
                            hiddenStates && !model.hybrid(),
                            tap.callback(arena),
                            model.usesGpu()));
        } catch (StageException e) {
            arena.close();
            throw e;
        }
    }

    @Override
    public StageShape shape() {
        return shape;
    }

    /**
     * {@inheritDoc}
     *
     * <p>Here a batch that fails leaves its sequences as they were.
     */
    @Override
    public void compute(BatchInput rows) throws StageException {
        requireOwner();
        check.check(rows, lengths);
        if (checkpoints != null) {
            checkpoints.stay(rows, lengths);
        }
        MemorySegment filled = batch.of(rows);
        long hiddenBytes = (long) tapped(rows) * shape.width() * Float.BYTES;
        entry.expect(rows, shape.width());
        int code = decode(filled, hiddenBytes);
        for (int i = 0; i < MAX_COMPACTIONS && mayFitAfterCompaction(code, rows.count()); i++) {
            if (!library.abi().compact(context)) {
                break;
            }
            code = decode(filled, hiddenBytes);
        }
        if (code != 0 || (hiddenBytes > 0 && !tap.taken()) || !entry.filled()) {
            forget(rows);
            throw failure(code, rows.count());
        }
        for (int row = 0; row < rows.count(); row++) {
            grow(rows.sequence[row], 1);
        }
    }

    private void grow(int sequence, int positions) {
        window.grown(sequence, lengths[sequence], lengths[sequence] + positions);
        lengths[sequence] += positions;
    }

    @Override
    public boolean recurrent() {
        return checkpoints != null;
    }

    /** {@inheritDoc} A running state could not be taken back if nothing came. */
    @Override
    public boolean anticipates() {
        return late.possible() && checkpoints == null;
    }

    @Override
    public boolean anticipate(int sequence, Predicate<BatchInput> source, LongConsumer made)
            throws StageException {
        requireOwner();
        requireSequence(sequence);
        BatchInput row = late.expect(sequence, lengths[sequence], shape.tail());
        MemorySegment filled = batch.of(row);
        tap.arm(
                shape.tail() ? 0 : row.hidden.byteSize(),
                () -> made.accept(Time.system().nanoTime() - late.cameNanos()));
        int code;
        try {
            late.await(() -> source.test(row), () -> admit(row));
            code = library.abi().decodeLate(library.contexts(), context, filled);
        } finally {
            late.settle();
        }
        if (!late.came() || code != 0 || !(shape.tail() || tap.taken())) {
            library.abi().truncate(context, sequence, lengths[sequence]);
            late.rethrow();
            if (late.came()) {
                throw failure(code, 1);
            }
            return false;
        }
        grow(sequence, 1);
        if (tap.failure() != null) {
            throw new IllegalStateException("what a batch made went nowhere", tap.failure());
        }
        if (shape.tail()) {
            made.accept(Time.system().nanoTime() - late.cameNanos());
        }
        return true;
    }

    private void admit(BatchInput row) throws StageException {
        check.check(row, lengths);
        library.abi().beforeComputing();
    }

    /** How many rows' hidden states are to come out. */
    private int tapped(BatchInput rows) {
        if (!shape.tail()) {
            return rows.count();
        }
        return rows.wantsNormed() ? batch.logitsBefore(rows.count()) : 0;
    }

    private int decode(MemorySegment filled, long hiddenBytes) {
        tap.arm(hiddenBytes, HiddenStateTap.NOTHING);
        return library.abi().decode(library.contexts(), context, filled);
    }

    /** Sequences may share cells, so this many free ones are the least there can be. */
    private boolean mayFitAfterCompaction(int code, int rows) {
        return library.abi().meansNoRoom(code)
                && IntStream.of(lengths).sum() + rows <= shape.kvCells();
    }

    /** Brings the sequences of a failed batch back to what they were. */
    private void forget(BatchInput rows) {
        for (int row = 0; row < rows.count(); row++) {
            cut(rows.sequence[row], lengths[rows.sequence[row]]);
        }
    }

    private StageException failure(int code, int rows) {
        if (library.abi().meansNoRoom(code)) {
            return new StageException(
                    "the KV cache of %d positions has no room for %d more; release sequences"
                            .formatted(shape.kvCells(), rows));
        }
        if (code != 0) {
            if (model.usesGpu()) {
                library.cardFailed();
                throw new StageLostException(
                        "the graphics card did not compute a batch of %d rows (code %d)"
                                .formatted(rows, code));
            }
            return new StageException(
                    "llama.cpp refused a batch of %d rows (code %d); its log says why"
                            .formatted(rows, code));
        }
        Throwable cause = tap.failure();
        if (!entry.filled()) {
            return new StageException(
                    "llama.cpp %s computes %s in another way than its shards were made for; use"
                                    .formatted(library.release(), model.file())
                            + " the llama.cpp that comes with Sahkar");
        }
        String message =
                shape.tail()
                        ? "llama.cpp did not hand out what the output norm of "
                                + model.file()
                                + " made; it gives no embeddings"
                        : "llama.cpp did not hand out the hidden states of block "
                                + (shape.span().length() - 1)
                                + " of "
                                + model.file()
                                + "; this architecture cannot be cut into stages";
        return cause == null ? new StageException(message) : new StageException(message, cause);
    }

    @Override
    public MemorySegment hiddenStates() {
        requireOwner();
        if (shape.tail()) {
            throw new IllegalStateException("the tail hands out logits, not hidden states");
        }
        if (!tap.taken()) {
            throw new IllegalStateException("no batch has been computed");
        }
        return tap.hidden();
    }

    @Override
    public MemorySegment normed(int row) {
        requireOwner();
        if (!shape.tail() || !batch.hasLogits(row) || !tap.taken()) {
            throw new IllegalStateException("nobody wanted the embedding of row " + row);
        }
        long bytes = (long) shape.width() * Float.BYTES;
        return tap.hidden().asSlice(batch.logitsBefore(row) * bytes, bytes);
    }

    @Override
    public MemorySegment logits(int row) {
        requireOwner();
        if (!shape.tail() || !batch.hasLogits(row)) {
            throw new IllegalArgumentException("row " + row + " of the last batch has no logits");
        }
        MemorySegment logits = library.contexts().logits(context, row);
        if (logits.address() == 0) {
            throw new IllegalStateException("llama.cpp has no logits for row " + row);
        }
        long bytes = (long) shape.vocabulary() * Float.BYTES;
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
            cut(sequence, position);
        }
        return lengths[sequence];
    }

    private void cut(int sequence, int position) {
        lengths[sequence] = position;
        if (checkpoints == null) {
            window.truncate(sequence, position);
        } else {
            lengths[sequence] = checkpoints.back(sequence, position);
        }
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
        if (checkpoints != null && end < lengths[from]) {
            return false;
        }
        if (end > 0) {
            library.abi().copy(context, from, to, 0, end);
            grow(to, end);
        }
        return true;
    }

    /** {@inheritDoc} Outside the cache a hybrid model's sequence could not go back any more. */
    @Override
    public @Nullable OffloadedKv park(int sequence, long mostBytes) {
        requireOwner();
        requireSequence(sequence);
        if (lengths[sequence] == 0 || checkpoints != null) {
            return null;
        }
        long bytes = saved.bytes(sequence, lengths[sequence]);
        if (bytes <= 0 || bytes > mostBytes) {
            return null;
        }
        LlamaOffloadedKv parked = new LlamaOffloadedKv(this, lengths[sequence], bytes);
        if (!saved.save(sequence, lengths[sequence], parked.state())) {
            parked.close();
            return null;
        }
        truncate(sequence, 0);
        return parked;
    }

    @Override
    public boolean unpark(OffloadedKv kept, int sequence) {
        requireOwner();
        requireSequence(sequence);
        if (!(kept instanceof LlamaOffloadedKv parked) || parked.stage() != this) {
            throw new IllegalArgumentException("the KV is not from this stage");
        }
        if (lengths[sequence] != 0) {
            throw new IllegalArgumentException("sequence %d is not empty".formatted(sequence));
        }
        if (!restored(parked, sequence)
                && !(library.abi().compact(context) && restored(parked, sequence))) {
            return false;
        }
        lengths[sequence] = parked.positions();
        return true;
    }

    @Override
    public String kvFormat() {
        return format;
    }

    @Override
    public @Nullable OffloadedKv adopt(int positions, List<ByteBuffer> pieces) {
        requireOwner();
        long bytes = pieces.stream().mapToLong(ByteBuffer::remaining).sum();
        if (checkpoints != null || positions < 1 || positions > shape.kvCells() || bytes == 0) {
            return null;
        }
        LlamaOffloadedKv adopted = new LlamaOffloadedKv(this, positions, bytes);
        long at = 0;
        for (ByteBuffer piece : pieces) {
            MemorySegment from = MemorySegment.ofBuffer(piece);
            MemorySegment.copy(from, 0, adopted.state(), at, from.byteSize());
            at += from.byteSize();
        }
        if (saved.isSaved(adopted.state(), positions)) {
            return adopted;
        }
        adopted.close();
        return null;
    }

    private boolean restored(LlamaOffloadedKv parked, int sequence) {
        return saved.restore(parked.state(), parked.positions(), sequence);
    }

    @Override
    public TokenSampler sampler(Sampling sampling) {
        requireOwner();
        if (candidates == null) {
            throw new IllegalStateException("only the tail samples");
        }
        return new LlamaSampler(
                library.samplers(),
                candidates,
                model.vocabulary().handle(),
                model.vocabulary()::written,
                sampling);
    }

    private void requireSequence(int sequence) {
        if (late.underWay()) {
            throw new IllegalStateException("a batch is under way: sequences stay as they are");
        }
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
        library.contexts().free(context);
        arena.close();
        model.contextClosed();
    }
}
