package coop.sahkar.worker.stage;

import coop.sahkar.proto.Margins;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.BitSet;

/**
 * Measures by how much a sampler misses a given token: it raises that token's logit and lowers
 * those of the tokens selected instead, in growing steps, until the sampler selects it.
 *
 * <p>Changing the raw logits, as another machine's rounding does, covers every filter, penalty and
 * grammar alike. A comparison of the final scores would be unbounded for a token at a filter's
 * edge.
 */
public final class TokenMargin {
    private static final float MIN_MARGIN = 0.125f;
    private static final float STEP_FACTOR = 1.4142135f;

    /** The most tokens that are lowered at one step. */
    private static final int MAX_RIVALS = 8;

    private TokenMargin() {}

    /**
     * Returns the margin of a token, from 0 to {@link Margins#MAX}.
     *
     * @param logits finite, or negative infinity; not modified
     */
    public static float of(
            TokenSampler sampler, MemorySegment logits, int position, int[] history, int token) {
        try {
            if (sampler.sample(logits, position, history) == token) {
                return 0;
            }
            for (float margin = MIN_MARGIN; margin < Margins.MAX; margin *= STEP_FACTOR) {
                float[] changed = logits.toArray(ValueLayout.JAVA_FLOAT);
                if (selects(sampler, changed, position, history, token, margin)) {
                    return margin;
                }
            }
            return Margins.MAX;
        } catch (IllegalStateException _) {
            return Margins.MAX; // an earlier token has violated the grammar
        }
    }

    private static boolean selects(
            TokenSampler sampler,
            float[] logits,
            int position,
            int[] history,
            int token,
            float margin) {
        logits[token] += margin / 2;
        BitSet lowered = new BitSet();
        for (int rivals = 0; rivals <= MAX_RIVALS; rivals++) {
            int selected = sampler.sample(MemorySegment.ofArray(logits), position, history);
            if (selected == token || lowered.get(selected)) {
                return selected == token;
            }
            lowered.set(selected);
            logits[selected] -= margin / 2;
        }
        return false;
    }
}
