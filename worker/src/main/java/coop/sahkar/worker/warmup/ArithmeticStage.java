package coop.sahkar.worker.warmup;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvDisk;
import coop.sahkar.worker.stage.KvDisk.KvFile;
import coop.sahkar.worker.stage.OffloadedKv;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A mock model based on integer hashing. Each block stores one number per position, derived from
 * the previous number, the block's input and the position. A position that is lost, duplicated,
 * misplaced or computed from wrong input therefore changes every later token. The split into stages
 * does not affect the output.
 *
 * <p>A session with an odd seed is repetitive, so that draft tokens can be accepted: seven of eight
 * tokens repeat the token {@value #REPEAT_PERIOD} positions earlier. Which tokens repeat also
 * depends on the whole history.
 */
public class ArithmeticStage implements Stage {
    /** The number of floats in one hidden state. A wider shape pads them with zeros. */
    public static final int WIDTH = 4;

    /** The vocabulary size. Token 0 ends a generation. */
    public static final int VOCABULARY_SIZE = 61;

    /** Sampling throws for a session with this seed. */
    public static final long FAILING_SEED = -77;

    /** The period, in tokens, of a repetitive session. */
    public static final int REPEAT_PERIOD = 11;

    /** In a repetitive session, one token in this many breaks the pattern. */
    private static final int NEW_TOKEN_ONE_IN = 8;

    private static final int BITS_PER_FLOAT = 16;
    private static final ValueLayout.OfFloat FLOAT = ValueLayout.JAVA_FLOAT;

    /** On average, one token in this many ends the generation. */
    private static final int EOS_ONE_IN = 128;

    private final StageShape shape;
    private final boolean recurrent;

    /**
     * The position at which each sequence's last batch began; a recurrent stage can roll back to
     * it.
     */
    private final int[] lastBatchStart;

    /** For each sequence, its length before the drafts that it holds in place; 0 without any. */
    private final int[] draftStart;

    private final List<List<long[]>> kv = new ArrayList<>();
    private final MemorySegment hidden;
    private final MemorySegment logits;
    private int openSamplers;
    private int offloadedCount;
    private int computedRows;

    /** Creates a non-recurrent stage with an empty KV cache. */
    public ArithmeticStage(StageShape shape) {
        this(shape, false);
    }

    /**
     * Creates a stage with an empty KV cache.
     *
     * @param recurrent if true, the stage can roll back only to the start of the last batch, or to
     *     a checkpoint
     */
    public ArithmeticStage(StageShape shape, boolean recurrent) {
        this.shape = shape;
        this.recurrent = recurrent;
        this.lastBatchStart = new int[shape.maxSequences()];
        this.draftStart = new int[shape.maxSequences()];
        for (int i = 0; i < shape.maxSequences(); i++) {
            kv.add(new ArrayList<>());
        }
        long rows = shape.maxRows();
        this.hidden = Arena.ofAuto().allocate(rows * shape.width() * Float.BYTES, 64);
        long logitRows = shape.isTail() ? rows : 1;
        this.logits = Arena.ofAuto().allocate(logitRows * VOCABULARY_SIZE * Float.BYTES, 64);
    }

    /** Returns the shape of a shard of this mock model. */
    public static StageShape shape(
            Span span, int blockCount, int kvCells, int maxSequences, int maxRows) {
        return new StageShape(
                span, blockCount, WIDTH, VOCABULARY_SIZE, kvCells, maxSequences, maxRows);
    }

    /**
     * Returns the reference output of the unsplit model for a prompt, computed without an engine.
     */
    public static int[] expectedTokens(int blockCount, int[] prompt, long seed, int count) {
        int length = prompt.length + count;
        ArithmeticStage model =
                new ArithmeticStage(shape(new Span(0, blockCount), blockCount, length, 1, 1));
        int[] tokens = Arrays.copyOf(prompt, length);
        for (int position = 0; position < length - 1; position++) {
            long state = model.step(0, tokens[position], position);
            if (position + 1 >= prompt.length) {
                model.writeLogits(0, state);
                tokens[position + 1] = sampleToken(model.logits(0), position + 1, tokens, seed);
            }
        }
        return Arrays.copyOfRange(tokens, prompt.length, length);
    }

    /** Returns the number of cached positions of one sequence. */
    public int cells(int sequence) {
        return kv.get(sequence).size();
    }

    /** Returns the number of cached positions over all sequences. */
    public int usedCells() {
        return kv.stream().mapToInt(List::size).sum();
    }

    /** Samplers that were opened and not closed. */
    public int openSamplers() {
        return openSamplers;
    }

    /** Returns the number of offloaded KV states that have not been closed. */
    public int offloadedCount() {
        return offloadedCount;
    }

    public int computedRows() {
        return computedRows;
    }

    @Override
    public StageShape shape() {
        return shape;
    }

    @Override
    public boolean recurrent() {
        return recurrent;
    }

    @Override
    public void compute(BatchInput rows) throws StageException {
        if (rows.count() < 1 || rows.count() > shape.maxRows()) {
            throw new IllegalStateException("a batch of " + rows.count() + " rows");
        }
        long sequences = Arrays.stream(rows.sequence, 0, rows.count()).distinct().count();
        if (recurrent && sequences > 1 && sequences < rows.count()) {
            throw new IllegalStateException("sequences with more than one row in one batch");
        }
        for (int row = 0; row < rows.count(); row++) {
            if (draftStart[rows.sequence[row]] == 0) {
                lastBatchStart[rows.sequence[row]] = cells(rows.sequence[row]);
            }
        }
        for (int row = 0; row < rows.count(); row++) {
            long input = shape.isHead() ? rows.token[row] : read(rows.hiddenOf(row));
            long output = step(rows.sequence[row], input, rows.position[row]);
            shareCell(rows, row);
            if (!shape.isTail()) {
                write(row, output);
            } else if (rows.wantLogits[row]) {
                writeLogits(row, output);
            }
        }
        computedRows += rows.count();
        if (usedCells() > shape.kvCells() && distinctCells() > shape.kvCells()) {
            throw new IllegalStateException("the KV cache capacity is exceeded");
        }
    }

    /** Gives a row's cell to the other sequences that share it, which must have the same prefix. */
    private void shareCell(BatchInput rows, int row) {
        List<long[]> own = kv.get(rows.sequence[row]);
        List<long[]> prefix = own.subList(0, own.size() - 1);
        rows.forEachSequence(
                row,
                sequence -> {
                    if (sequence != rows.sequence[row]) {
                        if (!kv.get(sequence).equals(prefix)) {
                            throw new IllegalStateException(
                                    "sequences that share a row have diverged");
                        }
                        kv.get(sequence).add(own.getLast());
                    }
                });
    }

    /** Returns the number of cells in use, counting those of several sequences once. */
    public int distinctCells() {
        Set<long[]> cells = Collections.newSetFromMap(new IdentityHashMap<>());
        kv.forEach(cells::addAll);
        return cells.size();
    }

    @Override
    public void branch(int from, int to, int shared, int end) {
        boolean splitsState = recurrent && (shared > 0 || end < cells(from));
        if (splitsState
                || truncate(to, shared) != shared
                || !kv.get(to).equals(kv.get(from).subList(0, shared))) {
            throw new IllegalStateException(
                    "sequence %d cannot branch from %d".formatted(to, from));
        }
        kv.get(to).addAll(kv.get(from).subList(shared, end));
    }

    @Override
    public boolean beginDrafts(int sequence) {
        draftStart[sequence] = cells(sequence);
        return true;
    }

    @Override
    public MemorySegment hiddenStates() {
        return hidden;
    }

    @Override
    public MemorySegment logits(int row) {
        long bytes = (long) VOCABULARY_SIZE * Float.BYTES;
        return logits.asSlice(row * bytes, bytes);
    }

    @Override
    public int truncate(int sequence, int position) {
        List<long[]> cells = kv.get(sequence);
        int kept = Math.min(position, cells.size());
        if (draftStart[sequence] > 0 && position != draftStart[sequence]) {
            throw new IllegalStateException("sequence %d still has drafts".formatted(sequence));
        } else if (recurrent && kept < cells.size() && draftStart[sequence] == 0) {
            kept = kept < lastBatchStart[sequence] ? 0 : lastBatchStart[sequence];
        }
        draftStart[sequence] = 0;
        cells.subList(kept, cells.size()).clear();
        lastBatchStart[sequence] = Math.min(lastBatchStart[sequence], kept);
        return kept;
    }

    @Override
    public int truncate(int sequence, int position, OffloadedKv checkpoint) {
        List<long[]> saved = ((Offloaded) checkpoint).load();
        if (saved.isEmpty()) {
            return truncate(sequence, position);
        }
        if (!Arrays.equals(saved.getLast(), kv.get(sequence).get(saved.size() - 1))) {
            throw new IllegalStateException("the checkpoint belongs to other tokens");
        }
        if (position < lastBatchStart[sequence] || lastBatchStart[sequence] < saved.size()) {
            lastBatchStart[sequence] = saved.size();
        }
        return truncate(sequence, position);
    }

    @Override
    public @Nullable OffloadedKv checkpoint(int sequence, long maxBytes) {
        if (!needsCheckpoints() || bytesPerPosition() > maxBytes) {
            return null;
        }
        offloadedCount++;
        return new Offloaded(List.copyOf(kv.get(sequence)), bytesPerPosition());
    }

    @Override
    public boolean copyPrefix(int from, int to, int end) {
        List<long[]> copy = kv.get(to);
        if (!copy.isEmpty()) {
            throw new IllegalStateException("cannot copy a prefix into a non-empty sequence");
        }
        if (recurrent && end < cells(from)) {
            return false;
        }
        copy.addAll(kv.get(from).subList(0, end));
        lastBatchStart[to] = 0;
        return true;
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, long maxBytes) {
        List<long[]> cells = kv.get(sequence);
        long bytes = cells.size() * Math.max(bytesPerPosition(), stateBytes());
        if (cells.isEmpty() || bytes > maxBytes) {
            return null;
        }
        offloadedCount++;
        Offloaded offloaded = new Offloaded(List.copyOf(cells), bytes);
        cells.clear();
        return offloaded;
    }

    @Override
    public @Nullable OffloadedKv offload(int sequence, KvDisk disk) {
        Offloaded offloaded = new Offloaded(kv.get(sequence), 0);
        if (offloaded.positions() == 0 || !offloaded.moveTo(disk)) {
            return null;
        }
        offloadedCount++;
        kv.get(sequence).clear();
        return offloaded;
    }

    @Override
    public boolean restore(OffloadedKv offloaded, int sequence, int positions) {
        List<long[]> cells = kv.get(sequence);
        if (!cells.isEmpty()) {
            throw new IllegalStateException("cannot restore KV state into a non-empty sequence");
        }
        List<long[]> saved = ((Offloaded) offloaded).load();
        if (saved.isEmpty() || distinctCells() + saved.size() > shape.kvCells()) {
            return false;
        }
        cells.addAll(saved);
        lastBatchStart[sequence] = 0;
        return true;
    }

    /** Returns the serialized size of one position. */
    private int stateBytes() {
        return shape.span().length() * Long.BYTES;
    }

    /** Returns the memory that one offloaded position takes. */
    protected long bytesPerPosition() {
        return (long) shape.span().length() * Long.BYTES;
    }

    private final class Offloaded implements OffloadedKv {
        private final int positions;
        private final int blocks = shape.span().length();
        private final long bytes;
        private long[] values;
        private @Nullable KvFile file;

        Offloaded(List<long[]> cells, long bytes) {
            this.positions = cells.size();
            this.values = cells.stream().flatMapToLong(Arrays::stream).toArray();
            this.bytes = bytes;
        }

        /** Returns new cells; none if they are lost. */
        List<long[]> load() {
            long[] all = file == null ? values : new long[positions * blocks];
            if (file != null && !file.read(0, MemorySegment.ofArray(all))) {
                return List.of();
            }
            return IntStream.range(0, positions)
                    .mapToObj(i -> Arrays.copyOfRange(all, i * blocks, (i + 1) * blocks))
                    .toList();
        }

        @Override
        public int positions() {
            return positions;
        }

        @Override
        public long memoryBytes() {
            return file == null ? bytes : 0;
        }

        @Override
        public boolean moveTo(KvDisk disk) {
            KvFile created = file == null ? disk.create((long) values.length * Long.BYTES) : null;
            if (created != null && created.append(MemorySegment.ofArray(values))) {
                file = created;
                values = new long[0];
            }
            return file != null;
        }

        @Override
        public void setPinned(boolean pinned) {
            if (file != null) {
                file.setPinned(pinned);
            }
        }

        @Override
        public boolean isLost() {
            return file != null && file.isDeleted();
        }

        @Override
        public void close() {
            offloadedCount--;
            if (file != null) {
                file.close();
            }
        }
    }

    @Override
    public TokenSampler newSampler(Sampling sampling) {
        openSamplers++;
        return new TokenSampler() {
            @Override
            public int sample(MemorySegment logits, int position, int[] history) {
                if (sampling.seed() == FAILING_SEED) {
                    throw new IllegalStateException("no token can be sampled");
                }
                return sampleToken(logits, position, history, sampling.seed());
            }

            @Override
            public void close() {
                openSamplers--;
            }
        };
    }

    @Override
    public void close() {
        kv.forEach(List::clear);
    }

    private long step(int sequence, long input, int position) {
        List<long[]> cells = kv.get(sequence);
        if (cells.size() != position) {
            throw new IllegalStateException(
                    "position %d comes after %d positions".formatted(position, cells.size()));
        }
        long[] previous = position == 0 ? new long[shape.span().length()] : cells.getLast();
        long[] current = new long[previous.length];
        long activation = input;
        for (int block = 0; block < current.length; block++) {
            int blockIndex = shape.span().first() + block;
            activation =
                    mix(mix(previous[block] * 31 + activation) + position * 1009L + blockIndex);
            current[block] = activation;
        }
        cells.add(current);
        return activation;
    }

    private void write(int row, long state) {
        for (int i = 0; i < WIDTH; i++) {
            long bits = (state >>> (i * BITS_PER_FLOAT)) & 0xffff;
            hidden.setAtIndex(FLOAT, (long) row * shape.width() + i, (float) bits);
        }
    }

    private static long read(MemorySegment row) {
        long state = 0;
        for (int i = 0; i < WIDTH; i++) {
            state |= (long) row.getAtIndex(FLOAT, i) << (i * BITS_PER_FLOAT);
        }
        return state;
    }

    private void writeLogits(int row, long state) {
        for (int token = 0; token < VOCABULARY_SIZE; token++) {
            long value = mix(state + token) & 0xffffff;
            logits.setAtIndex(FLOAT, (long) row * VOCABULARY_SIZE + token, (float) value);
        }
    }

    private static int sampleToken(MemorySegment logits, int position, int[] history, long seed) {
        int best = 0;
        for (int token = 1; token < VOCABULARY_SIZE; token++) {
            if (logits.getAtIndex(FLOAT, token) > logits.getAtIndex(FLOAT, best)) {
                best = token;
            }
        }
        long mixed = seed * 7919 + position;
        for (int i = 0; i < position; i++) {
            mixed = mixed * 31 + history[i];
        }
        // Token 0 ends a generation. It is rare, so that outputs have a useful length.
        long salt = mix(mixed);
        if ((salt & (EOS_ONE_IN - 1)) == 0) {
            return 0;
        }
        boolean repeating = (seed & 1) == 1 && position >= REPEAT_PERIOD;
        return repeating && Math.floorMod(best + (salt >>> 32), NEW_TOKEN_ONE_IN) != 0
                ? history[position - REPEAT_PERIOD]
                : 1 + (int) Math.floorMod(best + salt, VOCABULARY_SIZE - 1L);
    }

    private static long mix(long value) {
        long x = value + 0x9e3779b97f4a7c15L;
        x = (x ^ (x >>> 30)) * 0xbf58476d1ce4e5b9L;
        x = (x ^ (x >>> 27)) * 0x94d049bb133111ebL;
        return x ^ (x >>> 31);
    }
}
