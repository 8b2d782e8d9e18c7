package coop.sahkar.worker.stage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The input of one {@link Stage#compute}: up to {@code capacity} rows, each being one token of one
 * sequence at one position. Reused across batches; owned by the engine thread.
 *
 * <p>At the head a row holds a token ID. At other stages its hidden state is in {@link #hidden}:
 * F32 in native memory, {@code width} floats per row, in row order.
 */
public final class BatchInput {

    /** The most rows of a batch that need logits, for each of which a GPU reserves up to 1 MiB. */
    public static final int MAX_LOGIT_ROWS = 128;

    public final int[] token;
    public final int[] position;
    public final int[] sequence;

    /**
     * For each row, a bit mask of further sequences that get its KV cell: the branches of a draft
     * tree that start after it in the same batch.
     */
    public final long[] sharedWith;

    /** Whether to output logits for each row. Read only at the tail. */
    public final boolean[] wantLogits;

    /** F32 hidden states, {@code capacity × width}, native. */
    public final MemorySegment hidden;

    private final int width;
    private int count;
    private int logitRows;
    private boolean mtpRequested;
    private boolean embeddingsRequested;
    private boolean decodeStep;
    private @Nullable ImageSpan image;
    private MemorySegment imageRows = MemorySegment.NULL;

    public BatchInput(Arena arena, int capacity, int width) {
        this.token = new int[capacity];
        this.position = new int[capacity];
        this.sequence = new int[capacity];
        this.sharedWith = new long[capacity];
        this.wantLogits = new boolean[capacity];
        this.hidden = arena.allocate((long) capacity * width * Float.BYTES, 64);
        this.width = width;
    }

    public int capacity() {
        return token.length;
    }

    public int count() {
        return count;
    }

    public void clear() {
        count = 0;
        logitRows = 0;
        mtpRequested = false;
        embeddingsRequested = false;
        decodeStep = false;
        image = null;
        imageRows = MemorySegment.NULL;
    }

    /**
     * Notes that all rows are consecutive rows of one tile, in one sequence. llama.cpp takes them
     * in another form than tokens, and sets causal attention for a whole batch.
     */
    public void markImage(ImageSpan span) {
        image = span;
    }

    /** Returns the tile that the rows belong to; null if they are text. */
    public @Nullable ImageSpan image() {
        return image;
    }

    /** Sets a head's input for image rows: native F32, as the {@link ImageEncoder} made them. */
    public void setImageRows(MemorySegment rows) {
        imageRows = rows;
    }

    public MemorySegment imageRows() {
        return imageRows;
    }

    /** Notes that the rows are generated tokens and no part of a prompt, however many they are. */
    public void markDecodeStep() {
        decodeStep = true;
    }

    public boolean isDecodeStep() {
        return decodeStep;
    }

    /** Calls the action with every sequence that gets the row, its own first. */
    public void forEachSequence(int row, IntConsumer action) {
        action.accept(sequence[row]);
        for (long rest = sharedWith[row]; rest != 0; rest &= rest - 1) {
            action.accept(Long.numberOfTrailingZeros(rest));
        }
    }

    /** Asks the tail to output the hidden states after the output norm in addition to logits. */
    public void requestEmbeddings() {
        embeddingsRequested = true;
    }

    public boolean embeddingsRequested() {
        return embeddingsRequested;
    }

    /** Notes that a session of this batch may call {@link Stage#predict}, now or later. */
    public void requestMtp() {
        mtpRequested = true;
    }

    public boolean mtpRequested() {
        return mtpRequested;
    }

    /** True if this many more rows may request logits. */
    public boolean hasLogitRoom(int rows) {
        return Math.min(logitRows + rows, capacity()) <= MAX_LOGIT_ROWS;
    }

    /** Appends a row and returns its index. The caller writes its hidden state, if any. */
    public int add(int token, int position, int sequence, boolean wantLogits) {
        int row = count++;
        this.token[row] = token;
        this.position[row] = position;
        this.sequence[row] = sequence;
        this.sharedWith[row] = 0;
        this.wantLogits[row] = wantLogits;
        logitRows += wantLogits ? 1 : 0;
        return row;
    }

    /** Returns the memory for the hidden state of {@code row}: {@code width} F32 values. */
    public MemorySegment hiddenOf(int row) {
        long bytes = (long) width * Float.BYTES;
        return hidden.asSlice(row * bytes, bytes);
    }
}
