package coop.sahkar.worker.stage;

import coop.sahkar.proto.Limits;
import java.util.List;

/**
 * The tokens that a model's multi-token prediction (MTP) block expects after a sampled token.
 *
 * @param tokens in order
 * @param percents the block's probability of each token, given those before it
 */
public record MtpDrafts(List<Integer> tokens, List<Integer> percents) {
    public static final MtpDrafts NONE = new MtpDrafts(List.of(), List.of());

    public MtpDrafts {
        tokens = List.copyOf(tokens);
        percents = List.copyOf(percents);
        if (tokens.size() != percents.size() || tokens.size() > Limits.MAX_DRAFTS) {
            throw new IllegalArgumentException(
                    "%d drafts with %d probabilities".formatted(tokens.size(), percents.size()));
        }
    }
}
