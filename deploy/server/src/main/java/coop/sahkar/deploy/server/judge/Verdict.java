package coop.sahkar.deploy.server.judge;

import java.util.Locale;

/** How a completion compares with the baseline completion of the same prompt. */
public sealed interface Verdict {
    /** The texts are identical. */
    record Same() implements Verdict {}

    /**
     * The text diverges from the baseline at a near tie, and the model could have chosen each of
     * its tokens.
     *
     * @param token the 1-based index of the first divergent token
     * @param gap the difference between the two candidates' logits
     */
    record Diverged(int token, double gap) implements Verdict {}

    /**
     * The text has a token that the model would not have chosen.
     *
     * @param token the 1-based index of the first such token
     * @param gap the difference between its logit and the highest one
     */
    record Wrong(int token, double gap) implements Verdict {}

    /** True if the model could have generated the completion. */
    default boolean isPlausible() {
        return !(this instanceof Wrong);
    }

    /** A phrase that completes a sentence whose subject is the completion. */
    default String describe() {
        return switch (this) {
            case Same() -> "is identical";
            case Diverged(int token, double gap) ->
                    String.format(
                            Locale.ROOT,
                            "diverged at token %d, a near tie with a logit gap of %.2f",
                            token,
                            gap);
            case Wrong(int token, double gap) ->
                    String.format(
                            Locale.ROOT,
                            "is wrong at token %d, whose logit was %.2f below the highest",
                            token,
                            gap);
        };
    }
}
