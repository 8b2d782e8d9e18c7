package coop.sahkar.deploy.judge;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;

/** Compares greedy answers to one question. */
public final class DivergenceJudge {
    /**
     * Tokens whose logits differ by less may change places with the width of a batch: more than
     * {@code sahkar bench --rounding} has seen a lead move where it was small.
     */
    public static final double NEARLY_EVEN = 1;

    private DivergenceJudge() {}

    /**
     * Judges an answer; where bytes of it are no text, up to there.
     *
     * @param known what was answered when nothing happened
     * @param answer the text to be judged
     * @param choices its tokens in order; one more, without text, where it ended by itself. Not
     *     looked at where both texts are the same
     * @throws IllegalArgumentException if the tokens do not make up the answer
     */
    public static Verdict judge(String known, String answer, List<TokenMargin> choices) {
        if (answer.equals(known)) {
            return new Verdict.Same();
        }
        byte[] text = judged(answer).getBytes(StandardCharsets.UTF_8);
        int bytes = choices.stream().mapToInt(TokenMargin::bytes).sum();
        if (bytes < text.length || choices.isEmpty()) {
            throw new IllegalArgumentException(
                    "tokens of %d bytes for an answer of %d".formatted(bytes, text.length));
        }
        for (int i = 0; i < choices.size(); i++) {
            double lead = choices.get(i).lead();
            if (!(lead >= -NEARLY_EVEN)) {
                return new Verdict.Wrong(i + 1, -lead);
            }
        }
        int parted = parted(Arrays.mismatch(known.getBytes(StandardCharsets.UTF_8), text), choices);
        return new Verdict.Diverged(parted + 1, Math.abs(choices.get(parted).lead()));
    }

    /** What of an answer can be judged. */
    static String judged(String answer) {
        int noText = answer.indexOf('\uFFFD');
        return noText < 0 ? answer : answer.substring(0, noText);
    }

    /**
     * The token at which the texts part: the one with the first byte that differs, or the one
     * before it, which the known answer may have had a longer token for. Where they part two tokens
     * were nearly even, so of these two it is the closer call.
     */
    private static int parted(int mismatch, List<TokenMargin> choices) {
        int token = 0;
        int end = choices.getFirst().bytes();
        while (end <= mismatch && token < choices.size() - 1) {
            end += choices.get(++token).bytes();
        }
        return token > 0 && closeness(choices, token - 1) < closeness(choices, token)
                ? token - 1
                : token;
    }

    private static double closeness(List<TokenMargin> choices, int token) {
        return Math.abs(choices.get(token).lead());
    }
}
