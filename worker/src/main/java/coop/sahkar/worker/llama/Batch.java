package coop.sahkar.worker.llama;

import static java.lang.foreign.MemoryLayout.PathElement.groupElement;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageShape;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/** A {@code llama_batch} in native memory, refilled for each decode. */
final class Batch {
    private static final long N_TOKENS_OFFSET =
            ContextBindings.BATCH.byteOffset(groupElement("n_tokens"));
    private static final long EMBD_OFFSET = ContextBindings.BATCH.byteOffset(groupElement("embd"));

    /** A row's own sequence and those of {@link BatchInput#sharedWith}. */
    private static final long MAX_SEQUENCES_PER_ROW = 1 + Long.SIZE;

    private final StageShape shape;
    private final boolean tokensOnly;
    private final MemorySegment struct;
    private final MemorySegment tokens;
    private final MemorySegment positions;
    private final MemorySegment sequences;
    private final MemorySegment sequenceCounts;
    private int sequencesInRow;
    private final MemorySegment outputFlags;

    /**
     * Allocates a batch.
     *
     * @param tokensOnly whether the batch carries no hidden states, which may also hold for a stage
     *     other than the head
     */
    Batch(StageShape shape, boolean tokensOnly, Arena arena) {
        this.shape = shape;
        this.tokensOnly = tokensOnly;
        int rows = shape.maxRows();
        tokens = arena.allocate(JAVA_INT, rows);
        positions = arena.allocate(JAVA_INT, rows);
        sequences = arena.allocate(JAVA_INT, rows * MAX_SEQUENCES_PER_ROW);
        outputFlags = arena.allocate(rows);
        sequenceCounts = arena.allocate(JAVA_INT, rows);
        MemorySegment sequenceLists = arena.allocate(ADDRESS, rows);
        for (int row = 0; row < rows; row++) {
            sequenceLists.setAtIndex(
                    ADDRESS, row, sequences.asSlice(row * MAX_SEQUENCES_PER_ROW * Integer.BYTES));
        }
        struct = arena.allocate(ContextBindings.BATCH);
        setPointer("token", tokensOnly ? tokens : MemorySegment.NULL);
        setPointer("pos", positions);
        setPointer("n_seq_id", sequenceCounts);
        setPointer("seq_id", sequenceLists);
        setPointer("logits", outputFlags);
    }

    private void setPointer(String field, MemorySegment target) {
        struct.set(ADDRESS, ContextBindings.BATCH.byteOffset(groupElement(field)), target);
    }

    /** Fills the batch from validated rows; hidden states are referenced, not copied. */
    MemorySegment fill(BatchInput rows) {
        int count = rows.count();
        struct.set(JAVA_INT, N_TOKENS_OFFSET, count);
        MemorySegment.copy(rows.position, 0, positions, JAVA_INT, 0, count);
        for (int row = 0; row < count; row++) {
            long first = row * MAX_SEQUENCES_PER_ROW;
            sequencesInRow = 0;
            rows.forEachSequence(
                    row, id -> sequences.setAtIndex(JAVA_INT, first + sequencesInRow++, id));
            sequenceCounts.setAtIndex(JAVA_INT, row, sequencesInRow);
        }
        if (shape.isHead()) {
            MemorySegment.copy(rows.token, 0, tokens, JAVA_INT, 0, count);
        } else if (!tokensOnly) {
            struct.set(ADDRESS, EMBD_OFFSET, rows.hidden);
        }
        for (int row = 0; row < count; row++) {
            // Other stages forward every row's hidden state, so their last layer must output all
            // rows.
            boolean needsOutput = !shape.isTail() || rows.wantLogits[row];
            outputFlags.set(JAVA_BYTE, row, (byte) (needsOutput ? 1 : 0));
        }
        return struct;
    }

    /** Counts the rows before {@code row} in the last batch that have logits. */
    int logitsBefore(int row) {
        int count = 0;
        for (int i = 0; i < row; i++) {
            count += outputFlags.get(JAVA_BYTE, i);
        }
        return count;
    }

    /** Whether {@code row} of the last batch has logits. */
    boolean hasLogits(int row) {
        return row >= 0
                && row < struct.get(JAVA_INT, N_TOKENS_OFFSET)
                && outputFlags.get(JAVA_BYTE, row) == 1;
    }
}
