package coop.sahkar.worker.draft;

import java.util.Arrays;
import java.util.function.IntPredicate;

/**
 * Candidate draft tokens, in order.
 *
 * @param tokens must not be modified
 * @param confidences each token's confidence score, as used by {@link AcceptanceRates}; must not be
 *     modified
 */
@SuppressWarnings("ArrayRecordComponent") // built internally, never compared
public record DraftTokens(int[] tokens, int[] confidences) {
    /** No draft tokens. */
    public static final DraftTokens NONE = new DraftTokens(new int[0], new int[0]);

    int count() {
        return tokens.length;
    }

    /** Returns the drafts before the first token that ends the generation. */
    DraftTokens until(IntPredicate isEndToken) {
        int end = 0;
        while (end < tokens.length && !isEndToken.test(tokens[end])) {
            end++;
        }
        return end == tokens.length
                ? this
                : new DraftTokens(Arrays.copyOf(tokens, end), Arrays.copyOf(confidences, end));
    }

    /** Returns the first {@code count} tokens. */
    int[] first(int count) {
        return Arrays.copyOf(tokens, count);
    }
}
