package coop.sahkar.worker.llama;

import coop.sahkar.worker.engine.BatchInput;
import java.lang.foreign.MemorySegment;

/**
 * Lets the sequences of a hybrid model go back a little. llama.cpp cannot take their running state
 * back to an earlier position, but it copies a state that two sequences share before it changes it.
 * So each sequence has two more: one stays where its last single row began, for a repair, and one
 * where its last chunk of several did. That is near the end of a prompt, where a chat goes on whose
 * template leaves out what was thought.
 */
final class RecurrentCheckpoints {
    private static final int ROW = 1;
    private static final int CHUNK = 2;

    private final LlamaAbi abi;
    private final MemorySegment context;
    private final int sequences;

    /** How many positions each sequence of llama.cpp's holds that is none of the served. */
    private final int[] held;

    RecurrentCheckpoints(LlamaAbi abi, MemorySegment context, int sequences) {
        this.abi = abi;
        this.context = context;
        this.sequences = sequences;
        this.held = new int[sequences(sequences)];
    }

    /** Sequences that llama.cpp must tell apart for so many. */
    static int sequences(int served) {
        return (1 + CHUNK) * served;
    }

    /** Stays where the sequences of a batch are, which is computed next. */
    void stay(BatchInput rows, int[] lengths) {
        boolean chunk = rows.count() > 1 && rows.sequence[0] == rows.sequence[1];
        for (int row = 0; row < (chunk ? 1 : rows.count()); row++) {
            int sequence = rows.sequence[row];
            int here = lengths[sequence];
            forget(sequence, ROW);
            if (chunk) {
                forget(sequence, CHUNK);
            }
            if (here > 0) {
                int checkpoint = id(sequence, chunk ? CHUNK : ROW);
                abi.copy(context, sequence, checkpoint, 0, here);
                held[checkpoint] = here;
            }
        }
    }

    /**
     * Takes a sequence back to {@code position}, which it has passed, or to the last before it that
     * can be had.
     *
     * @return how many positions it holds then
     */
    int back(int sequence, int position) {
        abi.truncate(context, sequence, 0);
        for (int kind = ROW; kind <= CHUNK; kind++) {
            int checkpoint = id(sequence, kind);
            if (held[checkpoint] > 0 && held[checkpoint] <= position) {
                abi.copy(context, checkpoint, sequence, 0, held[checkpoint]);
                return held[checkpoint];
            }
            forget(sequence, kind);
        }
        return 0;
    }

    private void forget(int sequence, int kind) {
        abi.truncate(context, id(sequence, kind), 0);
        held[id(sequence, kind)] = 0;
    }

    private int id(int sequence, int kind) {
        return kind * sequences + sequence;
    }
}
