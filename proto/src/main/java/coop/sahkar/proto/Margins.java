package coop.sahkar.proto;

import java.util.List;

/**
 * Scores the margins of a replayed response. A token's margin is the change of the logits, in nats,
 * with which the replaying tail would have selected it too. Rounding causes small and isolated
 * margins; text that the model did not sample has many large ones in a row.
 * docs/internals/audits.md has the measurements behind the limits.
 */
@Internal
public final class Margins {
    /** The margin of a token that no smaller change selects, or that the grammar forbids. */
    public static final float MAX = 8;

    /** About a sentence. A score does not grow with the length of a response. */
    private static final int WINDOW_TOKENS = 16;

    /** From this score on, a response is shown to operators. */
    public static final double DISPUTED_SCORE = 8;

    /** From this score on, a response is not the model's. */
    public static final double GROSS_SCORE = 16;

    private Margins() {}

    /** Returns the largest sum of consecutive margins in a window. */
    public static double score(List<Float> margins) {
        double sum = 0;
        double max = 0;
        for (int i = 0; i < margins.size(); i++) {
            sum += margins.get(i) - (i < WINDOW_TOKENS ? 0 : margins.get(i - WINDOW_TOKENS));
            max = Math.max(max, sum);
        }
        return max;
    }
}
