package coop.sahkar.worker.stage;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.List;

/**
 * The log probability of a token according to the model's raw logits.
 *
 * @param token the token ID
 * @param logprob the natural logarithm of the probability; finite and at most 0
 * @param margin a forced token's {@link TokenMargin}, if that was requested; otherwise 0
 */
public record TokenLogprob(int token, float logprob, float margin) {
    /** Replaces negative infinity, which JSON cannot represent. */
    static final float MIN_LOGPROB = -9_999;

    public TokenLogprob(int token, float logprob) {
        this(token, logprob, 0);
    }

    /**
     * Computes the logprobs at one position as the log-softmax of its logits.
     *
     * @param logits one F32 value per vocabulary entry
     * @param sampled the sampled token
     * @param topCount the number of top logprobs to return
     * @return the sampled token's logprob, then the top logprobs in descending order, with ties
     *     ordered by token ID
     */
    public static List<TokenLogprob> of(
            MemorySegment logits, int vocabularySize, int sampled, int topCount) {
        int count = Math.min(topCount, vocabularySize);
        int[] top = new int[count];
        int found = 0;
        double maxLogit = Double.NEGATIVE_INFINITY;
        for (int id = 0; id < vocabularySize; id++) {
            float logit = logitAt(logits, id);
            maxLogit = Math.max(maxLogit, logit);
            if (found < count || (count > 0 && logit > logitAt(logits, top[count - 1]))) {
                found = Math.min(found + 1, count);
                int index = found - 1;
                while (index > 0 && logitAt(logits, top[index - 1]) < logit) {
                    top[index] = top[index - 1];
                    index--;
                }
                top[index] = id;
            }
        }
        double sum = 0;
        for (int id = 0; id < vocabularySize; id++) {
            sum += Math.exp(logitAt(logits, id) - maxLogit);
        }
        double logSumExp = maxLogit + Math.log(sum);
        List<TokenLogprob> logprobs = new ArrayList<>(count + 1);
        logprobs.add(logprobOf(logits, sampled, logSumExp));
        for (int id : top) {
            logprobs.add(logprobOf(logits, id, logSumExp));
        }
        return logprobs;
    }

    private static TokenLogprob logprobOf(MemorySegment logits, int id, double logSumExp) {
        double log = logitAt(logits, id) - logSumExp;
        return new TokenLogprob(id, (float) Math.clamp(log, MIN_LOGPROB, 0));
    }

    private static float logitAt(MemorySegment logits, int id) {
        return logits.getAtIndex(ValueLayout.JAVA_FLOAT, id);
    }
}
