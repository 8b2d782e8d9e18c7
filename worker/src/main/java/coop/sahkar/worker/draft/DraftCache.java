package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvTree;
import coop.sahkar.worker.stage.KvTree.Node;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Stage;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One generation's tokens in the draft model's KV cache: the committed ones in a sequence of their
 * own, and the nodes of its {@link DraftTree} that have been computed. Confined to the model's
 * thread.
 */
final class DraftCache {
    /**
     * A recurrent model's committed tokens catch up at the latest after this many accepted drafts.
     */
    private static final int MAX_UNPROMOTED = 48;

    private final Stage stage;
    private final int sequence;
    private final KvTree<DraftTree.Node> drafts;
    private int[] text = new int[0];

    /** The length of the sequence. */
    private int cached;

    /** The last committed token in the cache: the root of {@link #drafts}, or a descendant. */
    private Node<DraftTree.Node> last;

    private @Nullable DraftTree tree;

    /** The committed tokens that the batch in progress computes. */
    private int pendingRows;

    /** A node whose candidates follow from a row's logits. */
    record Output(DraftTree.Node node, int row) {}

    DraftCache(Stage stage, SequencePool pool) {
        this.stage = stage;
        this.sequence = pool.acquire();
        this.drafts = new KvTree<>(stage, () -> sequence, pool, _ -> {});
        this.last = drafts.root();
    }

    /** Adds the rows that a request needs, as far as the batch has room for them. */
    List<Output> fill(DraftTree source, DraftTree.Request request, BatchInput rows) {
        int length = request.root().position() + 1;
        if (source != tree) {
            int common = Arrays.mismatch(text, 0, cached, request.text(), 0, length);
            truncate(common < 0 ? cached : common);
            tree = source;
        }
        text = request.text();
        follow(length);
        boolean wantsRoot = request.paths().getFirst().isEmpty();
        if (wantsRoot && last.position() + 1 == length) {
            truncate(length - 1); // its logits are needed
        }
        drafts.beginBatch(0, 0);
        return last.position() + 1 < length
                ? fillCommitted(request.root(), rows)
                : fillDrafts(source, request, rows);
    }

    /** Keeps the drafts that have been committed since the last batch. */
    private void follow(int length) {
        while (last.position() + 1 < length) {
            Node<DraftTree.Node> next = last.child(text[last.position() + 1]);
            if (next == null || next.position() - cached >= MAX_UNPROMOTED) {
                restart();
                return;
            }
            last = next;
            if (!stage.recurrent()) {
                drafts.promote(next);
                cached++;
            }
        }
    }

    private List<Output> fillCommitted(DraftTree.Node root, BatchInput rows) {
        int end = Math.min(root.position() + 1, cached + rows.capacity() - rows.count());
        for (int position = cached; position < end; position++) {
            rows.add(text[position], position, sequence, position == root.position());
        }
        pendingRows = end - cached;
        return end > root.position() ? List.of(new Output(root, rows.count() - 1)) : List.of();
    }

    private List<Output> fillDrafts(DraftTree source, DraftTree.Request request, BatchInput rows) {
        List<Output> outputs = new ArrayList<>();
        for (List<DraftTree.Node> path : request.paths()) {
            Node<DraftTree.Node> parent = last;
            for (DraftTree.Node step : path) {
                Node<DraftTree.Node> node = parent.child(step.token());
                if (node == null && rows.count() == rows.capacity()) {
                    return outputs;
                }
                if (node == null) {
                    node = drafts.add(parent, step.token(), step);
                    if (!drafts.place(node, rows)) {
                        drafts.remove(node);
                        source.defer(path.getLast());
                        break;
                    }
                    outputs.add(new Output(step, node.row()));
                }
                parent = node;
            }
        }
        return outputs;
    }

    /** Records that the batch has been computed. */
    void onComputed() {
        drafts.onComputed();
        if (pendingRows > 0) {
            cached += pendingRows;
            pendingRows = 0;
            restart();
        }
    }

    int cached() {
        return cached;
    }

    private void restart() {
        drafts.restart(cached);
        last = drafts.root();
    }

    /** Discards the drafts, and the committed tokens from this position on. */
    void truncate(int position) {
        drafts.release(0);
        cached = stage.truncate(sequence, Math.min(position, cached));
        pendingRows = 0;
        restart();
    }

    /** Frees the sequences that the drafts have borrowed. */
    void releaseDrafts() {
        truncate(cached);
    }
}
