package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.worker.warmup.ArithmeticStage;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;

/**
 * A simulated request with its expected output.
 *
 * @param modelId the requested model
 * @param seed the sampling seed
 * @param prompt the prompt tokens; do not modify
 * @param maxTokens the maximum number of output tokens
 * @param expected the output of the unsplit model
 * @param mustSucceed whether no fault is active that could excuse a failure
 */
@SuppressWarnings("ArrayRecordComponent") // created here, read by heads, never compared
record VirtualRequest(
        String modelId,
        long seed,
        int[] prompt,
        int maxTokens,
        List<Integer> expected,
        boolean mustSucceed) {
    private static final double EDIT_PROBABILITY = 0.2;

    /**
     * Generates a random request.
     *
     * @param prefix a shared prefix, possibly empty; not modified
     * @param extraTokens the number of random tokens after the prefix
     */
    static VirtualRequest random(
            String modelId,
            int blockCount,
            int[] prefix,
            int extraTokens,
            int maxTokens,
            boolean mustSucceed,
            SeededRandom random) {
        int[] tokens = extend(prefix, prefix.length, extraTokens, random);
        return of(modelId, blockCount, tokens, maxTokens, mustSucceed, random);
    }

    /** Returns the first {@code kept} tokens followed by random ones. */
    static int[] extend(int[] history, int kept, int extraTokens, SeededRandom random) {
        int[] tokens = Arrays.copyOf(history, kept + extraTokens);
        for (int i = kept; i < tokens.length; i++) {
            tokens[i] = 1 + random.below(ArithmeticStage.VOCABULARY_SIZE - 1);
        }
        return tokens;
    }

    /**
     * The chat's next turn: the whole history, or a prefix of it if the chat was edited, plus new
     * tokens.
     */
    VirtualRequest nextTurn(int blockCount, int extraTokens, int maxTokens, SeededRandom random) {
        int[] history = history();
        boolean edited = random.happens(EDIT_PROBABILITY);
        int kept = edited ? (int) random.between(1, history.length) : history.length;
        int[] tokens = extend(history, kept, extraTokens, random);
        return of(modelId, blockCount, tokens, maxTokens, false, random);
    }

    /** The prompt, followed by the output. */
    int[] history() {
        return IntStream.concat(
                        Arrays.stream(prompt), expected.stream().mapToInt(Integer::intValue))
                .toArray();
    }

    private static VirtualRequest of(
            String modelId,
            int blockCount,
            int[] tokens,
            int maxTokens,
            boolean mustSucceed,
            SeededRandom random) {
        long seed = random.below(Integer.MAX_VALUE);
        List<Integer> expected = new ArrayList<>();
        for (int token : ArithmeticStage.expectedTokens(blockCount, tokens, seed, maxTokens)) {
            expected.add(token);
            if (token == 0) {
                break;
            }
        }
        return new VirtualRequest(
                modelId,
                seed,
                tokens,
                maxTokens,
                Collections.unmodifiableList(expected),
                mustSucceed);
    }

    /** The KV cache positions needed in every stage. */
    int positions() {
        return prompt.length + maxTokens;
    }
}
