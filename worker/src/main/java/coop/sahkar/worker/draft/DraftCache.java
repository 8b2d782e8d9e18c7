package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvTree;
import coop.sahkar.worker.stage.KvTree.Node;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Stage;
import java.util.ArrayList;
import java.util.List;

/**
 * One generation's text in the draft model's KV cache, in that model's tokens: the settled ones in
 * a sequence of their own, and a tree of continuations behind them. Confined to the model's thread.
 *
 * <p>Of a text that exceeds the window, the cache holds the first tokens, on which attention
 * relies, and the end. The part in between grows by half a window at a time, so that it is the same
 * in a chat's next turn, and each token is computed about twice.
 */
final class DraftCache {
    /** A smaller window is not worth its drafts. */
    private static final int MIN_WINDOW = 64;

    /** The share of the window that the text's first tokens keep. */
    private static final int START_DIVISOR = 16;

    /**
     * A recurrent model's settled tokens catch up at the latest after this many accepted drafts.
     */
    private static final int MAX_UNPROMOTED = 48;

    private final Stage stage;
    private final int sequence;
    private final KvTree<Row> drafts;

    /** The settled tokens within the window; the sequence holds the first {@link #cached}. */
    private final List<Integer> text = new ArrayList<>();

    private int cached;
    private int window;

    /** The settled tokens that the window omits; -1 if {@link #text} is another generation's. */
    private int omitted = -1;

    /** The last settled token in the cache: the root of {@link #drafts}, or a descendant. */
    private Node<Row> last;

    /** The settled tokens that the batch in progress computes. */
    private int pendingRows;

    /** The draft model's output after one token. */
    static final class Row {
        private List<Candidate> next;

        Row(List<Candidate> next) {
            this.next = next;
        }

        /** The likeliest next tokens, most probable first; empty until the row is computed. */
        List<Candidate> next() {
            return next;
        }

        /** Returns a token's probability, or an upper bound if it is not among the likeliest. */
        double probability(int token) {
            for (Candidate candidate : next) {
                if (candidate.token() == token) {
                    return candidate.probability();
                }
            }
            return next.isEmpty() ? 1 : Math.min(next.getLast().probability(), Candidate.MIN_SHARE);
        }
    }

    DraftCache(Stage stage, SequencePool pool) {
        this.stage = stage;
        this.sequence = pool.acquire();
        this.drafts = new KvTree<>(stage, () -> sequence, pool, _ -> {});
        this.last = drafts.root();
    }

    /** Starts on another text. What it has in common with the last one stays. */
    void reset(int windowTokens) {
        window = windowTokens;
        omitted = -1;
    }

    /** Frees the cells, and halves the window; false if that would be too small. */
    boolean shrink() {
        reset(Math.min(window, text.size()) / 2);
        text.clear();
        truncate(0);
        return window >= MIN_WINDOW;
    }

    /**
     * Begins a batch with the settled tokens that the cache lacks, as far as it has room for them.
     *
     * @param open the committed tokens after the settled ones; other branches are discarded
     * @return true if none were lacking, so that continuations can be {@linkplain #place placed}
     */
    boolean beginBatch(List<Integer> settled, List<Integer> open, BatchInput rows) {
        moveWindow(settled);
        follow();
        prune(open);
        drafts.beginBatch(0, 0);
        if (last.position() + 1 == text.size()) {
            return true;
        }
        pendingRows = Math.min(text.size() - cached, rows.capacity() - rows.count());
        for (int position = cached; position < cached + pendingRows; position++) {
            rows.add(text.get(position), position, sequence, false);
        }
        return false;
    }

    private void moveWindow(List<Integer> settled) {
        int step = window / 2;
        int start = window / START_DIVISOR;
        int omit = Math.max(0, Math.ceilDiv(settled.size() - window, step) * step);
        int kept = omit == omitted ? text.size() : 0;
        for (int i = kept; i < settled.size() - omit; i++) {
            int token = settled.get(i < start ? i : i + omit);
            if (i == kept && i < text.size() && text.get(i) == token) {
                kept++;
            } else {
                text.subList(i, text.size()).clear();
                text.add(token);
            }
        }
        if (omit != omitted) {
            text.subList(settled.size() - omit, text.size()).clear();
            truncate(kept);
            omitted = omit;
        }
    }

    /** Keeps the drafts that have been settled since the last batch. */
    private void follow() {
        while (last.position() + 1 < text.size()) {
            Node<Row> next = last.child(text.get(last.position() + 1));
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

    private void prune(List<Integer> open) {
        Node<Row> node = last;
        for (int token : open) {
            Node<Row> next = node.child(token);
            if (next == null && stage.recurrent()) {
                restart(); // its line cannot be shortened
                return;
            }
            drafts.keepOnly(node, next);
            if (next == null) {
                return;
            }
            node = next;
        }
    }

    /**
     * Adds the rows that a continuation lacks.
     *
     * @return its nodes; only the first of them if the batch is full or no sequence is free
     */
    List<Node<Row>> place(List<Integer> continuation, BatchInput rows) {
        List<Node<Row>> path = new ArrayList<>();
        Node<Row> parent = last;
        for (int token : continuation) {
            Node<Row> node = parent.child(token);
            if (node == null) {
                node = drafts.add(parent, token, new Row(List.of()));
                if (rows.count() == rows.capacity() || !drafts.place(node, rows)) {
                    drafts.remove(node);
                    break;
                }
            }
            path.add(node);
            parent = node;
        }
        return path;
    }

    /** Reads the outputs of the batch. */
    void onComputed() {
        for (Node<Row> node : drafts.onComputed()) {
            node.value().next =
                    Candidate.distribution(
                            stage.logits(node.row()), stage.shape().vocabularySize());
        }
        if (pendingRows > 0) {
            cached += pendingRows;
            pendingRows = 0;
            restart();
        }
    }

    /** The settled tokens in the window. */
    int length() {
        return text.size();
    }

    /** The settled tokens that are yet to be computed. */
    int backlog() {
        return text.size() - last.position() - 1;
    }

    private void restart() {
        drafts.restart(cached);
        last = drafts.root();
    }

    /** Discards the drafts, and the settled tokens from this position on. */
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
