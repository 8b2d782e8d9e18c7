package coop.sahkar.worker.draft;

import coop.sahkar.proto.Limits;
import java.util.Arrays;
import java.util.stream.IntStream;

/**
 * Prompt lookup decoding: drafts tokens by finding the latest tokens earlier in the text and
 * proposing what followed them there. Completions repeat a lot: edited code, names, quotations,
 * lists.
 */
final class PromptLookup {
    /** Minimum match length for a draft. */
    static final int NGRAM = 3;

    /** Longer matches add no confidence. */
    private static final int MAX_MATCH = 32;

    /** Number of earlier occurrences to compare, latest first. */
    private static final int MAX_CANDIDATES = 8;

    /**
     * The end of the prompt and the caller's predicted output, followed by the generation's own
     * tokens.
     */
    private int[] text;

    private final int generationStart;
    private int length;

    /** By n-gram hash: one past its latest occurrence; 0 if there is none. */
    private int[] latestByHash = new int[0];

    /** By end position: the previous occurrence with the same hash. */
    private int[] previousWithHash = new int[0];

    /** The last end position that has been indexed. */
    private int indexed = NGRAM - 1;

    /**
     * Creates a lookup.
     *
     * @param prompt the tokens that precede the prediction
     * @param prediction the caller's predicted output; may be empty
     */
    PromptLookup(int[] prompt, int[] prediction) {
        int from = prediction.length == 0 ? prompt.length : prompt.length - MAX_MATCH;
        int[] end = Arrays.copyOfRange(prompt, Math.max(0, from), prompt.length);
        this.text = IntStream.concat(Arrays.stream(end), Arrays.stream(prediction)).toArray();
        this.generationStart = text.length;
        this.length = generationStart;
    }

    /**
     * Returns draft tokens to follow the first {@code tokenCount} tokens; confidence is the match
     * length.
     */
    DraftTokens draftsAfter(int[] tokens, int tokenCount) {
        append(tokens, tokenCount);
        updateIndex();
        if (length < NGRAM) {
            return DraftTokens.NONE;
        }
        int match = 0;
        int from = 0;
        int position = latestByHash[slot(length)];
        for (int i = 0; i < MAX_CANDIDATES && position > 0; i++) {
            int matched = matchLength(position);
            if (matched > match) {
                match = matched;
                from = position;
            }
            position = previousWithHash[position];
        }
        int longest = match;
        return match < NGRAM
                ? DraftTokens.NONE
                : new DraftTokens(
                        continuation(from),
                        IntStream.range(0, Limits.MAX_DRAFTS).map(i -> longest + i).toArray());
    }

    private void append(int[] tokens, int tokenCount) {
        int newLength = generationStart + tokenCount;
        if (newLength > text.length) {
            text = Arrays.copyOf(text, Math.max(1 << 9, Integer.highestOneBit(newLength) * 2));
        }
        System.arraycopy(tokens, length - generationStart, text, length, newLength - length);
        length = newLength;
    }

    /**
     * Returns the tokens that followed a match; past the end of the text, the drafts themselves
     * repeat.
     */
    private int[] continuation(int from) {
        int[] next = new int[Limits.MAX_DRAFTS];
        for (int i = 0; i < next.length; i++) {
            int position = from + i;
            next[i] = position < length ? text[position] : next[position - length];
        }
        return next;
    }

    /** Returns how many tokens before {@code position} match the end of the text. */
    private int matchLength(int position) {
        int matched = 0;
        while (matched < Math.min(position, MAX_MATCH)
                && text[position - 1 - matched] == text[length - 1 - matched]) {
            matched++;
        }
        return matched;
    }

    /** Indexes every n-gram that is followed by a token. */
    private void updateIndex() {
        if (text.length > latestByHash.length) {
            latestByHash = new int[Integer.highestOneBit(text.length) * 2];
            previousWithHash = new int[latestByHash.length];
            indexed = NGRAM - 1;
        }
        while (indexed < length - 1) {
            indexed++;
            int slot = slot(indexed);
            previousWithHash[indexed] = latestByHash[slot];
            latestByHash[slot] = indexed;
        }
    }

    private int slot(int end) {
        int hash = 0;
        for (int i = end - NGRAM; i < end; i++) {
            hash = (hash ^ text[i]) * 0x9E3779B1;
        }
        return (hash >>> 7) & (latestByHash.length - 1);
    }
}
