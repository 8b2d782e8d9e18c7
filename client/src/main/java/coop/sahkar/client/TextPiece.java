package coop.sahkar.client;

import java.util.List;

/**
 * A chunk of a streamed completion.
 *
 * @param text complete characters only; empty while a partial character or a possible stop sequence
 *     is held back
 * @param position the session position of this chunk's first token; -1 if the provider does not
 *     report it
 * @param tokens the number of tokens committed with this chunk; 0 if the provider does not report
 *     it
 * @param logprobs those tokens' log probabilities, if the request asks for them
 */
public record TextPiece(String text, int position, int tokens, List<TokenLogprob> logprobs) {
    public TextPiece {
        logprobs = List.copyOf(logprobs);
    }

    /** Creates a chunk without logprobs. */
    public TextPiece(String text, int position, int tokens) {
        this(text, position, tokens, List.of());
    }
}
