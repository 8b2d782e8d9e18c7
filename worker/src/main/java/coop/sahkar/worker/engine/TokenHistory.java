package coop.sahkar.worker.engine;

import coop.sahkar.proto.Span;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalInt;
import org.jspecify.annotations.Nullable;

/** The tokens of one session as the tail knows them, and how it chooses the next. */
final class TokenHistory {
    private final Stage stage;
    private int[] tokens = new int[0];
    private @Nullable TokenSampler sampler;

    TokenHistory(Stage stage) {
        this.stage = stage;
    }

    /** A slice is computed, of a session that may have so many positions. */
    void remember(BatchSlice slice, int maxPositions) {
        int needed = slice.endPosition();
        if (tokens.length < needed) {
            int grown = Math.max(needed, tokens.length + tokens.length / 2);
            tokens = Arrays.copyOf(tokens, Math.min(grown, maxPositions));
        }
        System.arraycopy(slice.tokens(), 0, tokens, slice.firstPosition(), slice.count());
    }

    /** They are these: another tail has told them. */
    void are(int[] told) {
        tokens = told;
    }

    /** The first of them. */
    int[] first(int count) {
        return Arrays.copyOf(tokens, count);
    }

    /**
     * Chooses the token at {@code position} by those before it.
     *
     * @throws StageException if the logits are unusable, which is not the request's fault
     */
    int sample(int row, int position, Sampling sampling) throws StageException {
        OptionalInt forced = sampling.forced().at(position);
        if (forced.isPresent()) {
            requireUsableLogits(row);
            return forced.getAsInt();
        }
        TokenSampler mine = sampler;
        if (mine == null) {
            mine = stage.sampler(sampling);
            sampler = mine;
        }
        try {
            return mine.sample(stage.logits(row), position, tokens);
        } catch (IllegalStateException e) {
            requireUsableLogits(row); // only after a failure: the sampler scans them anyway
            throw e;
        }
    }

    /** Negative infinity is a valid logit, as long as some token has a finite one. */
    private void requireUsableLogits(int row) throws StageException {
        MemorySegment logits = stage.logits(row);
        float max = Float.NEGATIVE_INFINITY;
        for (int id = 0; id < stage.shape().vocabulary(); id++) {
            max = Math.max(max, logits.getAtIndex(ValueLayout.JAVA_FLOAT, id)); // propagates NaN
        }
        if (!Float.isFinite(max)) {
            Span span = stage.shape().span();
            throw new StageException(
                    "layers %d to %d produced NaN or infinite logits."
                            .formatted(span.first(), span.end() - 1));
        }
    }

    /** How likely the chosen token and others were, as far as the session asks for it. */
    List<TokenLogprob> chances(int row, int chosen, Sampling sampling) {
        return sampling.chances() == 0
                ? List.of()
                : TokenLogprob.of(
                        stage.logits(row),
                        stage.shape().vocabulary(),
                        chosen,
                        sampling.chances() - 1);
    }

    /** The next one is chosen afresh, perhaps in another way. */
    void closeSampler() {
        if (sampler != null) {
            sampler.close();
            sampler = null;
        }
    }
}
