package coop.sahkar.worker.llama;

import java.lang.foreign.MemorySegment;
import java.util.function.BooleanSupplier;

/**
 * Saves and restores the KV of a context's sequences, in parts of consecutive positions.
 *
 * <p>llama.cpp serializes a whole sequence into one buffer, which would be a second copy of a long
 * chat's KV cache, and omits the positions before the {@link SlidingWindow}. So a scratch sequence
 * takes over all cells, and the sequence itself holds one part at a time. It cannot be the other
 * way round, since llama.cpp serializes only sequences within the context's limit. A recurrent
 * state cannot be split, so the sequence of a hybrid model is one part.
 */
final class KvSerializer {
    /** Makes parts of about 10 MB for a stage whose chat of 40,000 tokens has 1.5 GB. */
    static final int MAX_PART_POSITIONS = 256;

    private final LlamaAbi abi;
    private final ContextBindings calls;
    private final MemorySegment context;
    private final SlidingWindow window;
    private final int partPositions;

    KvSerializer(
            LlamaLibrary library, MemorySegment context, SlidingWindow window, boolean splittable) {
        this.abi = library.abi();
        this.calls = library.contexts();
        this.context = context;
        this.window = window;
        this.partPositions =
                splittable ? Math.min(MAX_PART_POSITIONS, window.positions()) : Integer.MAX_VALUE;
    }

    int partPositions() {
        return partPositions;
    }

    /**
     * Returns the serialized size of a sequence whose positions in llama.cpp end at {@code end}.
     */
    long bytes(int sequence, int end) {
        long[] total = {0};
        forEachPart(
                sequence,
                end,
                () -> {
                    total[0] += calls.stateBytes(context, sequence);
                    return true;
                });
        return total[0];
    }

    /** Adds a sequence's parts to {@code target}, and leaves it unchanged; false on failure. */
    boolean save(int sequence, int end, StateParts target) {
        return forEachPart(
                sequence,
                end,
                () ->
                        target.add(
                                calls.stateBytes(context, sequence),
                                state ->
                                        calls.readState(context, state, sequence)
                                                == state.byteSize()));
    }

    /**
     * Restores the parts below {@code end} into an empty sequence; returns false and leaves it
     * empty if the KV cache is full or a part is lost.
     */
    boolean restore(StateParts saved, int end, int sequence) {
        boolean restored = true;
        boolean split = end > partPositions;
        for (int part = 0; restored && part < Math.ceilDiv(end, partPositions); part++) {
            restored =
                    saved.read(
                            part,
                            state ->
                                    calls.writeState(context, state, sequence) == state.byteSize());
            if (restored) {
                window.pin(sequence);
            }
            if (split) {
                move(sequence, window.scratch());
            }
        }
        if (split) {
            move(window.scratch(), sequence);
        }
        if (!restored) {
            window.truncate(sequence, 0);
        }
        return restored;
    }

    /** Makes the sequence hold each part in turn, until {@code action} returns false. */
    private boolean forEachPart(int sequence, int end, BooleanSupplier action) {
        if (end <= partPositions) {
            return action.getAsBoolean();
        }
        move(sequence, window.scratch());
        boolean succeeded = true;
        for (int first = 0; succeeded && first < end; first += partPositions) {
            abi.copy(context, window.scratch(), sequence, first, first + partPositions);
            succeeded = action.getAsBoolean();
            abi.truncate(context, sequence, 0);
        }
        move(window.scratch(), sequence);
        return succeeded;
    }

    private void move(int from, int to) {
        abi.copyAll(context, from, to);
        abi.truncate(context, from, 0);
    }
}
