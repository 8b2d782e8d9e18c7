package coop.sahkar.worker.draft;

/**
 * What a draft model guesses for one generation. Its methods are called by the engine's thread and
 * wait for nothing.
 */
public interface DraftSource extends AutoCloseable {
    /** There is no draft model. */
    DraftSource NONE =
            new DraftSource() {
                @Override
                public DraftTokens behind(int[] tokens, int known) {
                    return DraftTokens.NONE;
                }

                @Override
                public void wants(int ahead, boolean tell) {}

                @Override
                public long nanosEach() {
                    return 0;
                }

                @Override
                public void close() {}
            };

    /**
     * Tells how the text stands, and what is guessed behind it so far; what speaks for a guess is
     * how sure the model is of it, in percent.
     *
     * @param tokens not kept; what was told before only grows
     * @param known how many there are
     */
    DraftTokens behind(int[] tokens, int known);

    /**
     * Says how many guesses are of use behind that text.
     *
     * @param tell whether somebody waits for them and is to be told of the next
     */
    void wants(int ahead, boolean tell);

    /** How long one guess takes; 0 when there are none to be had soon. */
    long nanosEach();

    /** The generation is over. */
    @Override
    void close();
}
