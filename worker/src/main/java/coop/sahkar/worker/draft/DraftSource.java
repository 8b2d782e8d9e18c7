package coop.sahkar.worker.draft;

import org.jspecify.annotations.Nullable;

/**
 * Supplies a draft model's tokens for one generation. Called on the engine's thread; never blocks.
 */
public interface DraftSource extends AutoCloseable {
    /** The source used when there is no draft model. */
    DraftSource NONE =
            new DraftSource() {
                @Override
                public DraftTokens draftsAfter(int[] tokens, int length) {
                    return DraftTokens.NONE;
                }

                @Override
                public void requestDrafts(int lookahead, boolean notifyOnNext) {}

                @Override
                public long nanosPerDraft() {
                    return 0;
                }

                @Override
                public void close() {}
            };

    /**
     * Updates the committed tokens and returns the draft tokens available after them. Each draft's
     * confidence is the model's probability in percent.
     *
     * @param tokens not retained; must extend the tokens of the previous call
     * @param length number of valid tokens
     */
    DraftTokens draftsAfter(int[] tokens, int length);

    /**
     * Sets how many draft tokens to produce after the committed ones.
     *
     * @param notifyOnNext whether to notify the waiting generation when the next one is ready
     */
    void requestDrafts(int lookahead, boolean notifyOnNext);

    /** Returns the time per draft token; 0 if none will be available soon. */
    long nanosPerDraft();

    /** Returns the tree that the draft model grows; null if it offers only single lines. */
    default @Nullable DraftTree tree() {
        return null;
    }

    /** Releases the source when the generation ends. */
    @Override
    void close();
}
