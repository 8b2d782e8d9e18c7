package coop.sahkar.worker.draft;

import java.util.Arrays;

/**
 * One generation's tokens as the draft model sees them: the committed tokens, the draft tokens
 * after them, and how many of them are in its KV cache. A rejected draft token discards everything
 * from its position on. No I/O or threads.
 */
final class DraftSequence {
    private static final int UNCHANGED = Integer.MAX_VALUE;

    private int[] tokens;

    /** The model's confidence in each draft token, in percent, by position. */
    private int[] confidences;

    private int committed;
    private int end;
    private int cached;

    /** First position of the batch in progress. */
    private int batchStart;

    /** First position that has changed since that batch was taken. */
    private int firstChanged = UNCHANGED;

    private int lookahead;

    /**
     * Creates a sequence.
     *
     * @param text the tokens committed so far
     */
    DraftSequence(int[] text) {
        tokens = text.clone();
        confidences = new int[text.length];
        committed = text.length;
        end = committed;
    }

    /**
     * Updates the committed tokens. Accepted draft tokens become committed; later drafts stay if
     * none was rejected.
     */
    void commit(int[] text, int length) {
        int commonPrefix = committed;
        while (commonPrefix < Math.min(length, end) && text[commonPrefix] == tokens[commonPrefix]) {
            commonPrefix++;
        }
        if (commonPrefix < length) {
            truncate(commonPrefix);
            ensureCapacity(length);
            System.arraycopy(text, commonPrefix, tokens, commonPrefix, length - commonPrefix);
            end = length;
        }
        committed = length;
    }

    /** Starts a new text in the same session; the common prefix stays in the KV cache. */
    void reset(int[] text) {
        int commonPrefix = Arrays.mismatch(tokens, 0, end, text, 0, text.length);
        truncate(commonPrefix < 0 ? end : commonPrefix);
        ensureCapacity(text.length);
        System.arraycopy(text, 0, tokens, 0, text.length);
        committed = text.length;
        end = committed;
    }

    private void truncate(int from) {
        end = Math.min(end, from);
        cached = Math.min(cached, from);
        firstChanged = Math.min(firstChanged, from);
    }

    private void ensureCapacity(int needed) {
        if (needed > tokens.length) {
            int grown = Math.max(needed, tokens.length + tokens.length / 2 + 16);
            tokens = Arrays.copyOf(tokens, grown);
            confidences = Arrays.copyOf(confidences, grown);
        }
    }

    /** Sets how many draft tokens to produce ahead of the committed ones. */
    void setLookahead(int count) {
        lookahead = count;
    }

    /** True if fewer draft tokens exist than were requested. */
    boolean hasWork() {
        return end - committed < lookahead;
    }

    /** Returns the draft tokens after the committed ones. */
    DraftTokens drafts() {
        return end == committed
                ? DraftTokens.NONE
                : new DraftTokens(
                        Arrays.copyOfRange(tokens, committed, end),
                        Arrays.copyOfRange(confidences, committed, end));
    }

    /**
     * Returns the number of valid positions in the KV cache; truncate the cache to it before
     * computing.
     */
    int cached() {
        return cached;
    }

    /** Returns the number of positions, including draft tokens. */
    int end() {
        return end;
    }

    /**
     * Returns the next tokens to compute, from {@link #cached} on. The last token is recomputed if
     * cached.
     */
    int[] nextBatch(int maxRows) {
        cached = Math.min(cached, end - 1); // its logits are needed
        batchStart = cached;
        firstChanged = UNCHANGED;
        return Arrays.copyOfRange(tokens, batchStart, Math.min(end, batchStart + maxRows));
    }

    /** Marks the batch as cached, up to the first position that changed in the meantime. */
    void onComputed(int count) {
        cached = Math.min(batchStart + count, firstChanged);
    }

    /**
     * Appends a draft token if all earlier positions are cached and more drafts are requested.
     *
     * @param confidence the model's confidence, in percent
     */
    void appendDraft(int token, int confidence) {
        if (cached == end && hasWork()) {
            ensureCapacity(end + 1);
            tokens[end] = token;
            confidences[end] = confidence;
            end++;
        }
    }

    /** Records that the KV cache holds none of this sequence. */
    void clearCache() {
        cached = 0;
    }
}
