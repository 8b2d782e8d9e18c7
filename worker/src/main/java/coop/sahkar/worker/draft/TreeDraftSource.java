package coop.sahkar.worker.draft;

/** A draft model's output for one generation, as a tree. */
public abstract class TreeDraftSource implements DraftSource {
    private final DraftTree tree;

    protected TreeDraftSource(DraftTree tree) {
        this.tree = tree;
    }

    @Override
    public final DraftTree tree() {
        return tree;
    }

    @Override
    public final DraftTokens draftsAfter(int[] tokens, int length) {
        tree.commit(tokens, length);
        return tree.line();
    }

    @Override
    public final void requestDrafts(int lookahead, boolean notifyOnNext) {
        tree.requestLine(lookahead, notifyOnNext);
    }
}
