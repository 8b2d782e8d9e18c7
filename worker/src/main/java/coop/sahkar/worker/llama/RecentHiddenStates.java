package coop.sahkar.worker.llama;

import coop.sahkar.proto.memory.ModelFootprint;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;

/** The hidden states of each sequence's last positions, in one ring buffer per sequence. */
final class RecentHiddenStates {
    private static final int SLOTS = ModelFootprint.MTP_HISTORY_ROWS;
    private static final int EMPTY = -1;

    private final long rowBytes;
    private final MemorySegment states;

    /** For each sequence and slot, the position of its state. */
    private final int[][] positions;

    RecentHiddenStates(int sequences, long rowBytes, Arena arena) {
        this.rowBytes = rowBytes;
        states = arena.allocate(rowBytes * SLOTS * sequences, Float.BYTES);
        positions = new int[sequences][SLOTS];
        Arrays.stream(positions).forEach(slots -> Arrays.fill(slots, EMPTY));
    }

    void put(int sequence, int position, MemorySegment state) {
        slot(sequence, position).copyFrom(state);
        positions[sequence][position % SLOTS] = position;
    }

    /** Copies the state of a position, or zeros if it is not known. */
    void read(int sequence, int position, MemorySegment target) {
        if (position >= 0 && positions[sequence][position % SLOTS] == position) {
            target.copyFrom(slot(sequence, position));
        } else {
            target.fill((byte) 0);
        }
    }

    /** Forgets the states from {@code length} on. */
    void truncate(int sequence, int length) {
        int[] slots = positions[sequence];
        Arrays.setAll(slots, slot -> slots[slot] < length ? slots[slot] : EMPTY);
    }

    /** Adds the states that a sequence has before {@code end} to a sequence of {@code target}. */
    void copy(int from, int end, RecentHiddenStates target, int to) {
        for (int position : positions[from]) {
            if (position != EMPTY && position < end) {
                target.put(to, position, slot(from, position));
            }
        }
    }

    private MemorySegment slot(int sequence, int position) {
        return states.asSlice(((long) sequence * SLOTS + position % SLOTS) * rowBytes, rowBytes);
    }
}
