package coop.sahkar.worker.stage;

import java.util.BitSet;

/**
 * The sequence ids of one KV cache. Sessions own one each; the branches of {@link KvTree}s borrow
 * the rest. Confined to the stage's thread.
 */
public final class SequencePool {
    public static final int NONE = -1;

    private final BitSet used = new BitSet();
    private final int size;
    private int branchesPerTree;
    private int treeCells;
    private int unreservedCells;

    public SequencePool(int size) {
        this.size = size;
    }

    /** Takes the lowest free id; {@link #NONE} if there is none. */
    public int acquire() {
        return take(used.nextClearBit(0));
    }

    /** Takes the highest free id that fits into {@link BatchInput#sharedWith}. */
    int borrow() {
        return take(used.previousClearBit(Math.min(size, Long.SIZE) - 1));
    }

    private int take(int sequence) {
        if (sequence < 0 || sequence >= size) {
            return NONE;
        }
        used.set(sequence);
        return sequence;
    }

    public void release(int sequence) {
        used.clear(sequence);
    }

    public boolean isExhausted() {
        return used.cardinality() == size;
    }

    /**
     * Divides what sessions leave free among the trees.
     *
     * @param owned the number of sequences that sessions hold
     * @param trees the number of sessions that may have a tree
     * @param cells the KV cells that no session has reserved
     */
    public void share(int owned, int trees, int cells) {
        branchesPerTree = Math.max(0, Math.min(size, Long.SIZE) - owned) / Math.max(1, trees);
        unreservedCells = cells;
    }

    /** The most sequences that one tree may borrow. */
    public int branchesPerTree() {
        return branchesPerTree;
    }

    /** The unreserved KV cells that no tree uses. */
    public int spareCells() {
        return unreservedCells - treeCells;
    }

    void addTreeCells(int count) {
        treeCells += count;
    }
}
