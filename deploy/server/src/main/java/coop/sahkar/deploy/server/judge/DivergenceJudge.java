package coop.sahkar.deploy.server.judge;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;

/**
 * Compares two greedy completions of the same prompt, and decides whether rounding explains their
 * difference.
 */
public final class DivergenceJudge {
    /**
     * Tokens whose logits differ by less than this may swap places when the batch size changes.
     * Rounding shifts the logits of a real model by tenths.
     */
    public static final double TIE_TOLERANCE = 1;

    private DivergenceJudge() {}

    /**
     * Judges a completion, up to its first invalid UTF-8 sequence.
     *
     * @param baseline the completion generated without faults
     * @param completion the text to judge
     * @param margins its tokens in order, plus one without text if it ended naturally; ignored if
     *     both texts are equal
     * @throws IllegalArgumentException if the tokens do not cover the text
     */
    public static Verdict judge(String baseline, String completion, List<TokenMargin> margins) {
        if (completion.equals(baseline)) {
            return new Verdict.Same();
        }
        byte[] text = validPrefix(completion).getBytes(StandardCharsets.UTF_8);
        int bytes = margins.stream().mapToInt(TokenMargin::bytes).sum();
        if (bytes < text.length || margins.isEmpty()) {
            throw new IllegalArgumentException(
                    "tokens cover %d bytes, but the completion has %d"
                            .formatted(bytes, text.length));
        }
        for (int i = 0; i < margins.size(); i++) {
            double margin = margins.get(i).margin();
            if (!(margin >= -TIE_TOLERANCE)) {
                return new Verdict.Wrong(i + 1, -margin);
            }
        }
        int divergence =
                divergenceIndex(
                        Arrays.mismatch(baseline.getBytes(StandardCharsets.UTF_8), text), margins);
        return new Verdict.Diverged(divergence + 1, Math.abs(margins.get(divergence).margin()));
    }

    /** The text before the first replacement character. */
    private static String validPrefix(String completion) {
        int firstInvalid = completion.indexOf('\uFFFD');
        return firstInvalid < 0 ? completion : completion.substring(0, firstInvalid);
    }

    /**
     * Finds the token where the texts diverge: the one with the first differing byte, or the one
     * before it, for which the baseline may have had a longer token. Divergence happens at a near
     * tie, so the one with the smaller margin is chosen.
     */
    private static int divergenceIndex(int mismatch, List<TokenMargin> margins) {
        int token = 0;
        int end = margins.getFirst().bytes();
        while (end <= mismatch && token < margins.size() - 1) {
            end += margins.get(++token).bytes();
        }
        return token > 0 && absoluteMargin(margins, token - 1) < absoluteMargin(margins, token)
                ? token - 1
                : token;
    }

    private static double absoluteMargin(List<TokenMargin> margins, int token) {
        return Math.abs(margins.get(token).margin());
    }
}
