package coop.sahkar.worker.llama.kv;

import coop.sahkar.worker.llama.binding.LlamaAbi;
import coop.sahkar.worker.stage.BatchInput;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Provides limited rollback for the sequences of a hybrid model. llama.cpp cannot truncate a
 * recurrent state, but it copies a state shared by two sequences on write. So each sequence gets
 * two checkpoint sequences: one among its last decode steps, for route repair, and one at the start
 * of its last prompt chunk. The latter is near the end of the prompt, where the next chat turn
 * resumes if the template drops reasoning. With {@link StateSnapshots}, the checkpoints are copies
 * in host memory instead, and a third one precedes the drafts that a sequence holds.
 *
 * <p>A checkpoint shares every KV cell of its sequence and forces llama.cpp to build a new graph,
 * so decode steps take one only once per {@link #INTERVAL}. The intervals start at the same
 * positions in all stages, so that a repair rolls each of them back equally far.
 */
public final class RecurrentCheckpoints {
    /** The positions between the checkpoints of decode steps. */
    static final int INTERVAL = 64;

    private static final int NO_INTERVAL = -1;

    /** The kinds of checkpoint, latest first. A snapshot before drafts has its sequence's id. */
    private static final int DRAFTS = 0;

    private static final int ROW = 1;
    private static final int CHUNK = 2;

    private final LlamaAbi abi;
    private final MemorySegment context;
    private final int sequences;
    private final @Nullable StateSnapshots snapshots;

    /** Positions held by each checkpoint, indexed by llama.cpp sequence id. */
    private final int[] checkpointLengths;

    /** For each sequence, the interval in which its decode steps need no further checkpoint. */
    private final int[] coveredIntervals;

    public RecurrentCheckpoints(
            LlamaAbi abi,
            MemorySegment context,
            int sequences,
            @Nullable StateSnapshots snapshots) {
        this.snapshots = snapshots;
        this.abi = abi;
        this.context = context;
        this.sequences = sequences;
        this.checkpointLengths = new int[totalSequences(sequences)];
        this.coveredIntervals = new int[sequences];
        Arrays.fill(coveredIntervals, NO_INTERVAL);
    }

    /** The number of llama.cpp sequences needed, including checkpoints. */
    public static int totalSequences(int served) {
        return (1 + CHUNK) * served;
    }

    /** Checkpoints the sequences of the batch that is about to be computed. */
    public void save(BatchInput rows, int[] lengths) {
        boolean oneSequence = rows.count() > 1 && rows.sequence[0] == rows.sequence[1];
        boolean chunk = oneSequence && !rows.isDecodeStep();
        for (int row = 0; row < (oneSequence ? 1 : rows.count()); row++) {
            int sequence = rows.sequence[row];
            int length = lengths[sequence];
            if (checkpointLengths[checkpointId(sequence, DRAFTS)] > 0
                    || (!chunk && coveredIntervals[sequence] == length / INTERVAL)) {
                continue;
            }
            discard(sequence, ROW);
            if (chunk) {
                discard(sequence, CHUNK);
            }
            if (length > 0) {
                int checkpoint = checkpointId(sequence, chunk ? CHUNK : ROW);
                if (snapshots == null) {
                    abi.copyAll(context, sequence, checkpoint);
                }
                checkpointLengths[checkpoint] =
                        snapshots == null || snapshots.save(checkpoint, sequence) ? length : 0;
            }
            coveredIntervals[sequence] = chunk ? NO_INTERVAL : length / INTERVAL;
        }
    }

    /** Checkpoints a sequence that takes no others until it is rolled back; false on failure. */
    public boolean beginDrafts(int sequence, int length) {
        int checkpoint = checkpointId(sequence, DRAFTS);
        boolean saved = snapshots != null && snapshots.save(checkpoint, sequence);
        checkpointLengths[checkpoint] = saved ? length : 0;
        return saved;
    }

    /** Spares a copy of a sequence its first checkpoint; drafts are never rolled back. */
    public void onCopied(int sequence, int length) {
        coveredIntervals[sequence] = length / INTERVAL;
    }

    /**
     * Rolls a sequence back to the latest checkpoint at or before {@code position}, which it has
     * passed.
     *
     * @return the number of positions it then holds
     */
    public int rollBack(int sequence, int position) {
        int covered = coveredIntervals[sequence];
        discardAfter(sequence, position);
        int kind = latestKind(sequence, position);
        int checkpoint = checkpointId(sequence, kind);
        int length = checkpointLengths[checkpoint];
        if (snapshots != null) {
            int kept = length > 0 && snapshots.restore(checkpoint, sequence) ? length : 0;
            abi.truncate(context, sequence, kept);
            discardAfter(sequence, kept);
            discard(sequence, DRAFTS);
            coveredIntervals[sequence] = kind == DRAFTS && kept > 0 ? covered : NO_INTERVAL;
            return kept;
        }
        abi.truncate(context, sequence, 0);
        if (length > 0) {
            abi.copyAll(context, checkpoint, sequence);
        }
        return length;
    }

    /** Frees the checkpoints that are not part of the context. */
    public void close() {
        if (snapshots != null) {
            snapshots.close();
        }
    }

    /** Returns the number of positions that {@link #rollBack} would keep. */
    public int rollbackLength(int sequence, int position) {
        int length = checkpointLengths[checkpointId(sequence, latestKind(sequence, position))];
        return length <= position ? length : 0;
    }

    /** Returns the latest checkpoint at or before a position; the earliest kind if none is. */
    private int latestKind(int sequence, int position) {
        for (int kind = DRAFTS; kind < CHUNK; kind++) {
            int length = checkpointLengths[checkpointId(sequence, kind)];
            if (length > 0 && length <= position) {
                return kind;
            }
        }
        return CHUNK;
    }

    /** Discards the checkpoints with more than this many positions. */
    public void discardAfter(int sequence, int position) {
        coveredIntervals[sequence] = NO_INTERVAL;
        for (int kind = DRAFTS; kind <= CHUNK; kind++) {
            if (checkpointLengths[checkpointId(sequence, kind)] > position) {
                discard(sequence, kind);
            }
        }
    }

    /** A sequence that is empty once this one's checkpoints are discarded. */
    int scratch(int sequence) {
        return checkpointId(sequence, ROW);
    }

    /**
     * Removes the recurrent state of a sequence without checkpoints, and keeps its KV: a copy of an
     * empty sequence does that.
     */
    void dropState(int sequence) {
        abi.copyAll(context, checkpointId(sequence, CHUNK), sequence);
    }

    private void discard(int sequence, int kind) {
        if (snapshots == null && checkpointLengths[checkpointId(sequence, kind)] > 0) {
            abi.truncate(context, checkpointId(sequence, kind), 0);
        }
        checkpointLengths[checkpointId(sequence, kind)] = 0;
    }

    private int checkpointId(int sequence, int kind) {
        return kind * sequences + sequence;
    }
}
