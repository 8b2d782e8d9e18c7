package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import coop.sahkar.proto.LogitBias;
import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.BitSet;
import java.util.Map;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Selects a token: applies logit bias, bans and the {@link SamplerChain}, then takes the argmax or
 * samples. If the grammar rejects the result, selection runs again on the tokens that the grammar
 * allows, with another random number: checking one token is cheap, checking all is not. A banned
 * token is selected only if the grammar allows no other.
 *
 * <p>llama.cpp's final sampling step is not used: it depends on the C++ standard library of the
 * build, and every tail must select the same token. {@link PositionRandom} and {@link
 * Candidates#sample} define the replacement.
 */
final class LlamaSampler implements TokenSampler {
    private final SamplerBindings calls;
    private final Candidates candidates;
    private final Sampling sampling;
    private final @Nullable MemorySegment bias;
    private final BitSet banned = new BitSet();
    private final BitSet endTokens = new BitSet();
    private final SamplerChain chain;
    private final @Nullable TokenGrammar grammar;
    private boolean closed;

    /**
     * Creates a sampler.
     *
     * @param vocabulary llama.cpp's handle
     * @param tokenText the text of a token, control tokens included
     */
    LlamaSampler(
            SamplerBindings calls,
            Candidates candidates,
            MemorySegment vocabulary,
            IntFunction<byte[]> tokenText,
            Sampling sampling) {
        validate(sampling, candidates.vocabularySize());
        this.calls = calls;
        this.candidates = candidates;
        this.sampling = sampling;
        grammar =
                sampling.grammar().isEmpty()
                        ? null
                        : new TokenGrammar(calls, vocabulary, candidates, tokenText, sampling);
        bias = sampling.logitBias().isEmpty() ? null : openBias(sampling.logitBias());
        sampling.logitBias().forEach((token, added) -> banned.set(token, added <= LogitBias.BAN));
        sampling.stop().tokens().forEach(endTokens::set);
        chain = new SamplerChain(calls, candidates, tokenText, sampling);
    }

    private static void validate(Sampling sampling, int vocabulary) {
        require(
                sampling.temperature() >= 0 && Float.isFinite(sampling.temperature()),
                "the temperature must be 0 or more");
        require(
                sampling.repetitionPenalty() > 0 && Float.isFinite(sampling.repetitionPenalty()),
                "the repetition penalty must be more than 0");
        require(
                Float.isFinite(sampling.frequencyPenalty())
                        && Float.isFinite(sampling.presencePenalty()),
                "penalties must be finite");
        require(sampling.penaltyWindow() >= -1, "the penalty window must be -1 or more");
        require(
                !Float.isNaN(sampling.topP() + sampling.minP() + sampling.typicalP()),
                "probabilities must be numbers");
        for (Map.Entry<Integer, Float> entry : sampling.logitBias().entrySet()) {
            int token = entry.getKey();
            require(
                    token >= 0 && token < vocabulary && Float.isFinite(entry.getValue()),
                    "the logit bias of token %d must be finite, and the token below %d"
                            .formatted(token, vocabulary));
        }
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }

    private MemorySegment openBias(Map<Integer, Float> biases) {
        int count = biases.size();
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment entries = arena.allocate(JAVA_INT, 2L * count);
            int index = 0;
            for (Map.Entry<Integer, Float> entry : biases.entrySet()) {
                entries.setAtIndex(JAVA_INT, index++, entry.getKey());
                entries.setAtIndex(JAVA_FLOAT, index++, entry.getValue());
            }
            return calls.logitBias(candidates.vocabularySize(), count, entries);
        }
    }

    /**
     * {@inheritDoc}
     *
     * @throws IllegalStateException if the logits are NaN or infinite, or the sampler is closed
     */
    @Override
    public int sample(MemorySegment logits, int position, int[] history) {
        if (closed) {
            throw new IllegalStateException("the sampler is closed");
        }
        require(position >= 0 && position <= history.length, "history is shorter than position");
        int argmax = argmax(logits, position);
        boolean modifiesLogits =
                bias != null || !chain.isEmpty() || sampling.isBelowMinTokens(position);
        boolean pureGreedy = chain.isGreedy() && !modifiesLogits;
        double uniform = PositionRandom.uniform(sampling.seed(), position);
        int unconstrained = pureGreedy ? argmax : select(logits, position, history, uniform, null);
        if (grammar == null) {
            return unconstrained;
        }
        grammar.advanceTo(position, history);
        return grammar.allows(unconstrained)
                ? unconstrained
                : select(
                        logits,
                        position,
                        history,
                        PositionRandom.uniform(~sampling.seed(), position),
                        grammar);
    }

    private int select(
            MemorySegment logits,
            int position,
            int[] history,
            double uniform,
            @Nullable TokenGrammar constraint) {
        candidates.fill(logits);
        if (bias != null) {
            calls.apply(bias, candidates.array());
        }
        if (constraint != null) {
            constraint.apply(position);
        }
        if (sampling.isBelowMinTokens(position)) {
            candidates.ban(endTokens);
        }
        candidates.ban(banned);
        chain.apply(position, history);
        return chain.isGreedy() ? candidates.argmax() : candidates.sample(uniform);
    }

    /** Finds the argmax and validates every logit, because samplers cannot handle NaN. */
    private int argmax(MemorySegment logits, int position) {
        int best = -1;
        float bestLogit = Float.NEGATIVE_INFINITY;
        boolean valid = true;
        for (int id = 0; id < candidates.vocabularySize(); id++) {
            float logit = logits.getAtIndex(JAVA_FLOAT, id);
            valid &= logit < Float.POSITIVE_INFINITY;
            if (logit > bestLogit) {
                bestLogit = logit;
                best = id;
            }
        }
        if (!valid || best < 0) {
            throw new IllegalStateException(
                    "the model's output for position "
                            + position
                            + " is not a number; its weights or an upstream stage are damaged");
        }
        return best;
    }

    @Override
    public void close() {
        if (closed) {
            return;
        }
        closed = true;
        if (bias != null) {
            calls.free(bias);
        }
        chain.close();
        if (grammar != null) {
            grammar.close();
        }
    }
}
