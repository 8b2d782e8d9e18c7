package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.KvTree;
import coop.sahkar.worker.stage.Sampling;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Answers the requests of one generation's {@link DraftTree} from the draft model's rows. Confined
 * to the model's thread.
 */
final class TreeExpander {
    private final DraftTree tree;
    private final DraftCache cache;
    private final Translation translation;
    private final Sampling sampling;

    /** The nodes that get their candidates after the batch in progress, parents first. */
    private final Map<DraftTree.Node, Expansion> due = new LinkedHashMap<>();

    private record Expansion(List<Integer> drafts, List<KvTree.Node<DraftCache.Row>> rows) {}

    TreeExpander(DraftTree tree, DraftCache cache, Translation translation, Sampling sampling) {
        this.tree = tree;
        this.cache = cache;
        this.translation = translation;
        this.sampling = sampling;
    }

    /** Adds the rows that a request needs, as far as the batch has room for them. */
    void fill(DraftTree.Request request, BatchInput rows) {
        due.clear();
        translation.commit(request.text(), request.root().position() + 1);
        if (!cache.beginBatch(translation.settled(), translation.continuation(List.of()), rows)) {
            return;
        }
        for (List<DraftTree.Node> path : request.paths()) {
            if (translation.looksAhead() && !path.isEmpty()) {
                place(request.root(), path.subList(0, path.size() - 1), rows);
            }
            place(request.root(), path, rows);
        }
    }

    private void place(DraftTree.Node root, List<DraftTree.Node> path, BatchInput rows) {
        DraftTree.Node node = path.isEmpty() ? root : path.getLast();
        if (due.containsKey(node)) {
            return;
        }
        List<Integer> drafts = path.stream().map(DraftTree.Node::token).toList();
        List<Integer> continuation = translation.continuation(drafts);
        List<KvTree.Node<DraftCache.Row>> placed =
                continuation.size() > DraftModel.TREE_CELLS
                        ? List.of()
                        : cache.place(continuation, rows);
        if (placed.size() == continuation.size() && !placed.isEmpty()) {
            due.put(node, new Expansion(drafts, placed));
        } else if (rows.count() < rows.capacity()) {
            tree.defer(node);
        }
    }

    /** Gives the nodes their candidates, after the batch's rows have been computed. */
    void onComputed() {
        cache.onComputed();
        due.forEach((node, expansion) ->
                tree.expand(
                        node,
                        Candidate.rank(
                                translation.next(expansion.drafts, expansion.rows),
                                sampling,
                                node.position() + 1)));
    }
}
