package coop.sahkar.worker.stage;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A tree of draft tokens in a KV cache, behind the committed tokens of one sequence, the trunk.
 *
 * <p>llama.cpp's API has no attention mask: a row attends to the cells of its sequence. So each
 * leaf has a lane, a borrowed sequence that shares the cells of the trunk and of the leaf's
 * ancestors. The trunk never holds a draft; it gets the cell of an accepted one by {@link
 * #promote}. A lane without a leaf keeps its share of the trunk, since sharing a long prefix anew
 * takes milliseconds.
 *
 * <p>A {@linkplain Stage#recurrent recurrent} state cannot be split by position. There the tree is
 * a single line on a copy of the trunk, nothing is promoted, and the caller computes the accepted
 * tokens again when the line ends. If the stage {@linkplain Stage#draftsInPlace drafts in place},
 * that line's lane is the trunk itself, which is truncated again before any other use.
 *
 * <p>Confined to the stage's thread.
 *
 * @param <T> what the caller attaches to a node
 */
public final class KvTree<T> {
    private static final int NOT_PLACED = -1;

    private final Stage stage;
    private final IntSupplier trunk;
    private final SequencePool pool;
    private final Consumer<Node<T>> onRemoved;

    /** For each lane, how many positions it has in common with the trunk. */
    private final int[] shared = new int[Long.SIZE];

    private final List<Node<T>> batch = new ArrayList<>();
    private Node<T> root = new Node<>(null, -1, -1, null);
    private long lanes;
    private int cells;
    private int firstTrunkRow;
    private int trunkRows;

    /** A draft token, or the last token of the trunk. */
    public static final class Node<T> {
        private final int position;
        private final int token;
        private final @Nullable T value;
        private final List<Node<T>> children = new ArrayList<>(2);
        private @Nullable Node<T> parent;
        private long lanes;
        private int row = NOT_PLACED;
        private boolean computed;

        private Node(@Nullable Node<T> parent, int position, int token, @Nullable T value) {
            this.parent = parent;
            this.position = position;
            this.token = token;
            this.value = value;
        }

        public int position() {
            return position;
        }

        public int token() {
            return token;
        }

        /** False for a root that has never been a draft, which has no value. */
        public boolean isDraft() {
            return value != null;
        }

        public T value() {
            return Objects.requireNonNull(value);
        }

        /** Not available for the root. */
        public Node<T> parent() {
            return Objects.requireNonNull(parent);
        }

        /** The node's row in the batch in which it was placed. */
        public int row() {
            return row;
        }

        public boolean isComputed() {
            return computed;
        }

        /** Returns the child with this token; null if there is none. */
        public @Nullable Node<T> child(int childToken) {
            return children.stream()
                    .filter(child -> child.token == childToken)
                    .findFirst()
                    .orElse(null);
        }

        private long lanesOfChildren() {
            long all = 0;
            for (Node<T> child : children) {
                all |= child.lanes;
            }
            return all;
        }
    }

    /**
     * Creates an empty tree behind an empty trunk.
     *
     * @param trunk supplies the trunk's sequence, which may change while the tree has no lanes
     * @param onRemoved called for each node that is discarded
     */
    public KvTree(Stage stage, IntSupplier trunk, SequencePool pool, Consumer<Node<T>> onRemoved) {
        this.stage = stage;
        this.trunk = trunk;
        this.pool = pool;
        this.onRemoved = onRemoved;
    }

    public Node<T> root() {
        return root;
    }

    /** The KV cells that drafts occupy. */
    public int cells() {
        return cells;
    }

    /** The sequences that the tree has borrowed, one bit each. */
    public long lanes() {
        return lanes;
    }

    /** The number of sequences that the tree has borrowed. */
    public int laneCount() {
        return Long.bitCount(lanes);
    }

    /** Adds a node, which occupies nothing until it is placed. */
    public Node<T> add(Node<T> parent, int token, T value) {
        Node<T> node = new Node<>(parent, parent.position + 1, token, value);
        parent.children.add(node);
        return node;
    }

    /**
     * Prepares for {@link #place}.
     *
     * @param count how many of the trunk's last positions the same batch computes
     * @param firstRow the first of their rows
     */
    public void beginBatch(int firstRow, int count) {
        batch.clear();
        firstTrunkRow = firstRow;
        trunkRows = count;
        returnIdleLanes(pool.branchesPerTree());
    }

    /**
     * Adds the row of a node whose parent is the root or has been placed; false if no lane is free.
     */
    public boolean place(Node<T> node, BatchInput rows) {
        Node<T> parent = node.parent();
        long endingAtParent = parent == root ? 0 : parent.lanes & ~parent.lanesOfChildren();
        int lane =
                endingAtParent == 0
                        ? fork(parent, rows)
                        : Long.numberOfTrailingZeros(endingAtParent);
        if (lane == SequencePool.NONE) {
            return false;
        }
        node.lanes = 1L << lane;
        node.row = rows.add(node.token, node.position, lane, true);
        batch.add(node);
        addCells(1);
        return true;
    }

    /** Makes a lane end at this node. */
    private int fork(Node<T> node, BatchInput rows) {
        if (stage.recurrent() && (node != root || cells > 0)) {
            return SequencePool.NONE;
        }
        if (stage.draftsInPlace()) {
            int own = trunk.getAsInt();
            shared[own] = trunkLength();
            return stage.beginDrafts(own) ? own : SequencePool.NONE;
        }
        int lane = idleLane();
        if (lane == SequencePool.NONE) {
            return lane;
        }
        Node<T> source = node;
        for (; source != root && !source.computed; source = source.parent()) {
            rows.sharedWith[source.row] |= 1L << lane;
        }
        if (source == root) {
            stage.branch(trunk.getAsInt(), lane, shared[lane], trunkLength() - trunkRows);
            for (int row = firstTrunkRow; row < firstTrunkRow + trunkRows; row++) {
                rows.sharedWith[row] |= 1L << lane;
            }
        } else {
            stage.branch(
                    Long.numberOfTrailingZeros(source.lanes),
                    lane,
                    shared[lane],
                    source.position + 1);
        }
        for (Node<T> ancestor = node; ancestor != root; ancestor = ancestor.parent()) {
            ancestor.lanes |= 1L << lane;
        }
        shared[lane] = stage.recurrent() ? 0 : trunkLength();
        return lane;
    }

    private int idleLane() {
        long idle = lanes & ~root.lanesOfChildren();
        if (idle != 0) {
            return Long.numberOfTrailingZeros(idle);
        }
        int lane = laneCount() < pool.branchesPerTree() ? pool.borrow() : SequencePool.NONE;
        if (lane != SequencePool.NONE) {
            lanes |= 1L << lane;
            shared[lane] = 0;
        }
        return lane;
    }

    private int trunkLength() {
        return root.position + 1;
    }

    /**
     * Marks the nodes placed since {@link #beginBatch} as computed, and returns them in row order.
     */
    public List<Node<T>> onComputed() {
        List<Node<T>> computed = List.copyOf(batch);
        computed.forEach(node -> node.computed = true);
        batch.clear();
        return computed;
    }

    /** Discards the children of a node, except the given one, which may be null. */
    public void keepOnly(Node<T> parent, @Nullable Node<T> kept) {
        for (Node<T> child : List.copyOf(parent.children)) {
            if (child != kept) {
                remove(child);
            }
        }
    }

    /** Discards a node and its descendants. */
    public void remove(Node<T> node) {
        Node<T> parent = node.parent();
        parent.children.remove(node);
        long freed = node.lanes;
        if (freed != 0 && parent != root && parent.lanes == freed && !stage.recurrent()) {
            stage.truncate(Long.numberOfTrailingZeros(freed), node.position);
            freed &= freed - 1; // the parent keeps one lane
        }
        for (Node<T> ancestor = parent; ancestor != root; ancestor = ancestor.parent()) {
            ancestor.lanes &= ~freed;
        }
        forEachLane(freed, lane -> stage.truncate(lane, shared[lane]));
        forget(node);
    }

    private void forget(Node<T> node) {
        node.children.forEach(this::forget);
        addCells(node.row == NOT_PLACED ? 0 : -1);
        onRemoved.accept(node);
    }

    /**
     * Appends a computed child of the root to the trunk, makes it the root and discards its
     * siblings. Not for a recurrent stage.
     */
    public void promote(Node<T> node) {
        keepOnly(root, node);
        stage.branch(
                Long.numberOfTrailingZeros(node.lanes),
                trunk.getAsInt(),
                node.position,
                node.position + 1);
        forEachLane(node.lanes, lane -> shared[lane] = node.position + 1);
        node.parent = null;
        root = node;
        addCells(-1);
    }

    /** Discards all drafts, because the trunk grows to this length by other means. */
    public void restart(int length) {
        keepOnly(root, null);
        root = new Node<>(null, length - 1, -1, null);
    }

    /** Like {@link #restart}, and returns all lanes, so that the trunk may also shrink. */
    public void release(int length) {
        restart(length);
        returnIdleLanes(0);
    }

    /** Returns lanes without a leaf to the pool until at most this many lanes are left. */
    public void returnIdleLanes(int maxLanes) {
        for (long idle = lanes & ~root.lanesOfChildren();
                idle != 0 && laneCount() > maxLanes;
                idle &= idle - 1) {
            int lane = Long.numberOfTrailingZeros(idle);
            stage.truncate(lane, 0);
            pool.release(lane);
            lanes &= ~(1L << lane);
        }
    }

    private void addCells(int count) {
        cells += count;
        pool.addTreeCells(count);
    }

    private static void forEachLane(long mask, IntConsumer action) {
        for (long rest = mask; rest != 0; rest &= rest - 1) {
            action.accept(Long.numberOfTrailingZeros(rest));
        }
    }
}
