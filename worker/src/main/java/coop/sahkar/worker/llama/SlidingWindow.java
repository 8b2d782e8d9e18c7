package coop.sahkar.worker.llama;

import java.lang.foreign.MemorySegment;

/**
 * Retains KV that has left the window of a model with sliding-window attention (Gemma, gpt-oss). A
 * sequence needs it again when it is rolled back after rejected draft tokens or for a chat's next
 * turn, and when it serves as a shared prefix.
 *
 * <p>llama.cpp reuses such a cell for the next row of any sequence, however much space is free, and
 * later silently computes without it. It never reuses a cell that two sequences share. So each
 * sequence has a shadow sequence that shares all of its complete windows. Shadows appear in no
 * batch, so the context's sequence limit need not include them.
 */
final class SlidingWindow {
    /** The window size of a model with full attention. */
    static final int NONE = Integer.MAX_VALUE;

    private final LlamaAbi abi;
    private final MemorySegment context;
    private final int positions;
    private final int sequenceCount;

    /**
     * Creates the window of a context.
     *
     * @param positions the window size, or {@link #NONE}
     * @param sequenceCount the stage's number of sequences
     */
    SlidingWindow(LlamaAbi abi, MemorySegment context, int positions, int sequenceCount) {
        this.abi = abi;
        this.context = context;
        this.positions = positions;
        this.sequenceCount = sequenceCount;
    }

    int positions() {
        return positions;
    }

    /** A scratch sequence, empty between uses. Hybrid models have none. */
    int scratch() {
        return sequenceCount;
    }

    /** Makes the shadow share all cells that the sequence has now. */
    void pin(int sequence) {
        if (positions != NONE) {
            abi.copyAll(context, sequence, shadow(sequence));
        }
    }

    /** Updates the shadow after a sequence has grown past a window boundary. */
    void onGrown(int sequence, int oldLength, int newLength) {
        if (oldLength / positions < newLength / positions) {
            abi.copy(context, sequence, shadow(sequence), 0, newLength);
        }
    }

    /** Removes the positions of a sequence and its shadow from {@code position} on. */
    void truncate(int sequence, int position) {
        abi.truncate(context, sequence, position);
        if (positions != NONE) {
            abi.truncate(context, shadow(sequence), position);
        }
    }

    private int shadow(int sequence) {
        return scratch() + 1 + sequence;
    }
}
