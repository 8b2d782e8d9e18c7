package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.TokenLogprob;
import coop.sahkar.worker.stage.TokenMargin;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/**
 * A session's token history on the tail stage, and the sampler that uses it to choose the next
 * token.
 */
final class TokenHistory {
    private final Stage stage;
    private int[] tokens = new int[0];
    private @Nullable TokenSampler sampler;

    TokenHistory(Stage stage) {
        this.stage = stage;
    }

    /** Records computed tokens; the history never grows beyond {@code maxPositions}. */
    void put(int firstPosition, int[] computed, int maxPositions) {
        int needed = firstPosition + computed.length;
        if (tokens.length < needed) {
            int grown = Math.max(needed, tokens.length + tokens.length / 2);
            tokens = Arrays.copyOf(tokens, Math.min(grown, maxPositions));
        }
        System.arraycopy(computed, 0, tokens, firstPosition, computed.length);
    }

    /** Replaces the token history with one from the previous tail or from a shared prefix. */
    void setTokens(int[] history) {
        tokens = history;
    }

    /** Returns a copy of the first {@code count} tokens. */
    int[] first(int count) {
        return Arrays.copyOf(tokens, count);
    }

    /**
     * Samples the token at {@code position}, given the preceding ones.
     *
     * @throws StageException if the logits are unusable, which is not the request's fault
     */
    int sample(int row, int position, Sampling sampling) throws StageException {
        OptionalInt forced = sampling.forced().tokenAt(position);
        if (forced.isPresent()) {
            requireUsableLogits(row);
            return forced.getAsInt();
        }
        try {
            return sampler(sampling).sample(stage.logits(row), position, tokens);
        } catch (IllegalStateException e) {
            requireUsableLogits(row); // only after a failure: the sampler scans them anyway
            throw e;
        }
    }

    private TokenSampler sampler(Sampling sampling) {
        if (sampler == null) {
            sampler = stage.newSampler(sampling);
        }
        return sampler;
    }

    /** Negative infinity is a valid logit, as long as some token has a finite one. */
    private void requireUsableLogits(int row) throws StageException {
        MemorySegment logits = stage.logits(row);
        float max = Float.NEGATIVE_INFINITY;
        for (int id = 0; id < stage.shape().vocabularySize(); id++) {
            max = Math.max(max, logits.getAtIndex(ValueLayout.JAVA_FLOAT, id)); // propagates NaN
        }
        if (!Float.isFinite(max)) {
            Span span = stage.shape().span();
            throw new StageException(
                    "layers %d to %d produced NaN or infinite logits."
                            .formatted(span.first(), span.end() - 1));
        }
    }

    /** Returns the logprobs of the sampled token and its top alternatives, if requested. */
    List<TokenLogprob> logprobs(int row, int position, int sampled, Sampling sampling) {
        if (sampling.logprobs() == 0) {
            return List.of();
        }
        int vocabularySize = stage.shape().vocabularySize();
        MemorySegment logits = stage.logits(row).asSlice(0, (long) vocabularySize * Float.BYTES);
        List<TokenLogprob> logprobs =
                new ArrayList<>(
                        TokenLogprob.of(logits, vocabularySize, sampled, sampling.logprobs() - 1));
        if (sampling.forced().margins() && sampling.forced().tokenAt(position).isPresent()) {
            float margin = TokenMargin.of(sampler(sampling), logits, position, tokens, sampled);
            logprobs.set(0, new TokenLogprob(sampled, logprobs.getFirst().logprob(), margin));
        }
        return logprobs;
    }

    /** Closes the sampler; the next sample creates a new one, possibly with other parameters. */
    void closeSampler() {
        if (sampler != null) {
            sampler.close();
            sampler = null;
        }
    }
}
