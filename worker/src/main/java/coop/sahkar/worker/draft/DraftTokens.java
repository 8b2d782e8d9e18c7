package coop.sahkar.worker.draft;

import java.util.Arrays;
import java.util.function.IntPredicate;

/**
 * What may come next, in order.
 *
 * @param tokens not to be changed
 * @param signs what speaks for each, as {@link AcceptanceRates} counts it; not to be changed
 */
@SuppressWarnings("ArrayRecordComponent") // made here, never compared
public record DraftTokens(int[] tokens, int[] signs) {
    /** There are none. */
    public static final DraftTokens NONE = new DraftTokens(new int[0], new int[0]);

    int count() {
        return tokens.length;
    }

    /** Those before the first that {@code last} says nothing can follow. */
    DraftTokens until(IntPredicate last) {
        int end = 0;
        while (end < tokens.length && !last.test(tokens[end])) {
            end++;
        }
        return end == tokens.length
                ? this
                : new DraftTokens(Arrays.copyOf(tokens, end), Arrays.copyOf(signs, end));
    }

    /** The first of the tokens. */
    int[] first(int many) {
        return Arrays.copyOf(tokens, many);
    }
}
