package coop.sahkar.client;

import java.util.List;

/**
 * A token's log probability.
 *
 * @param token its text; part of a character is U+FFFD
 * @param logprob the natural logarithm of its probability
 * @param top the most likely tokens at its position, best first; empty in their own entries
 */
public record TokenLogprob(String token, float logprob, List<TokenLogprob> top) {
    public TokenLogprob {
        top = List.copyOf(top);
    }
}
