package coop.sahkar.worker.llama;

import java.lang.foreign.MemorySegment;

/**
 * Keeps the keys and values that have left the window of a model with sliding attention (Gemma,
 * gpt-oss). A sequence needs them again when it goes back: behind rejected drafts, for a chat's
 * next turn, or as the beginning of another one.
 *
 * <p>llama.cpp gives such a cell to the next row of any sequence, however much room there is, and
 * later computes without it in silence. It never takes a cell that two sequences share. So each
 * sequence has a twin, which shares all of its complete windows. Twins take part in no batch, so
 * the context need not be opened for them.
 */
final class SlidingWindow {
    /** The window of a model that attends to everything. */
    static final int NONE = Integer.MAX_VALUE;

    private final LlamaAbi abi;
    private final MemorySegment context;
    private final int positions;
    private final int served;

    /**
     * @param positions of the window, or {@link #NONE}
     * @param served how many sequences the stage has
     */
    SlidingWindow(LlamaAbi abi, MemorySegment context, int positions, int served) {
        this.abi = abi;
        this.context = context;
        this.positions = positions;
        this.served = served;
    }

    int positions() {
        return positions;
    }

    /** A sequence of nobody, empty between uses; only a model with a window has it. */
    int scratch() {
        return served;
    }

    /** A sequence that held {@code before} positions holds {@code now}. */
    void grown(int sequence, int before, int now) {
        if (before / positions < now / positions) {
            abi.copy(context, sequence, twin(sequence), 0, now);
        }
    }

    /** Removes the positions of a sequence and its twin from {@code position} on. */
    void truncate(int sequence, int position) {
        abi.truncate(context, sequence, position);
        if (positions != NONE) {
            abi.truncate(context, twin(sequence), position);
        }
    }

    private int twin(int sequence) {
        return scratch() + 1 + sequence;
    }
}
