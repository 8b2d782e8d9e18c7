package coop.sahkar.deploy.judge;

import java.util.Locale;

/** What an answer is beside a known one to the same question. */
public sealed interface Verdict {
    /** It says the same. */
    record Same() implements Verdict {}

    /**
     * It parts from the known one where two tokens were nearly even, and each of its tokens is one
     * that the model might have chosen.
     *
     * @param token the one at which it parts, from 1
     * @param gap between the logits of the two
     */
    record Diverged(int token, double gap) implements Verdict {}

    /**
     * It has a token that the model would not have chosen.
     *
     * @param token the first such, from 1
     * @param gap between its logit and that of the likeliest
     */
    record Wrong(int token, double gap) implements Verdict {}

    /** Whether the model might have answered so. */
    default boolean right() {
        return !(this instanceof Wrong);
    }

    /** For people, as the end of a sentence whose subject is the answer. */
    default String inWords() {
        return switch (this) {
            case Same() -> "said the same";
            case Diverged(int token, double gap) ->
                    String.format(
                            Locale.ROOT,
                            "went on in other words at token %d, where two were even to %.2f",
                            token,
                            gap);
            case Wrong(int token, double gap) ->
                    String.format(
                            Locale.ROOT,
                            "is wrong at token %d, which was %.2f behind the likeliest",
                            token,
                            gap);
        };
    }
}
