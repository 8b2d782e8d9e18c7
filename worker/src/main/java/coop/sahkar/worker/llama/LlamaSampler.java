package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import coop.sahkar.proto.LogitBias;
import coop.sahkar.worker.engine.Sampling;
import coop.sahkar.worker.engine.TokenSampler;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.BitSet;
import java.util.Map;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Selects a token: logit bias, bans, the {@link SamplerChain}, and then the likeliest candidate or
 * a random one. If the grammar rejects the result, selection runs again on the tokens that the
 * grammar allows, with another random number: checking one token is cheap, checking all is not. A
 * banned token is selected only if the grammar allows no other.
 *
 * <p>The draw is ours: llama.cpp's depends on the C++ library it was built with, and a token must
 * come out the same on every tail. {@link PositionRandom} and {@link Candidates#draw} define it.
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
     * @param vocabulary llama.cpp's handle
     * @param tokenText the text of a token, control tokens included
     */
    LlamaSampler(
            SamplerBindings calls,
            Candidates candidates,
            MemorySegment vocabulary,
            IntFunction<byte[]> tokenText,
            Sampling sampling) {
        requireUsable(sampling, candidates.vocabulary());
        this.calls = calls;
        this.candidates = candidates;
        this.sampling = sampling;
        grammar =
                sampling.grammar().isEmpty()
                        ? null
                        : new TokenGrammar(calls, vocabulary, candidates, sampling);
        bias = sampling.logitBias().isEmpty() ? null : openBias(sampling.logitBias());
        sampling.logitBias().forEach((token, added) -> banned.set(token, added <= LogitBias.BAN));
        sampling.ends().tokens().forEach(endTokens::set);
        chain = new SamplerChain(calls, candidates, tokenText, sampling);
    }

    private static void requireUsable(Sampling sampling, int vocabulary) {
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

    private static void require(boolean holds, String otherwise) {
        if (!holds) {
            throw new IllegalArgumentException(otherwise);
        }
    }

    private MemorySegment openBias(Map<Integer, Float> added) {
        int count = added.size();
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment entries = arena.allocate(JAVA_INT, 2L * count);
            int at = 0;
            for (Map.Entry<Integer, Float> entry : added.entrySet()) {
                entries.setAtIndex(JAVA_INT, at++, entry.getKey());
                entries.setAtIndex(JAVA_FLOAT, at++, entry.getValue());
            }
            return calls.logitBias(candidates.vocabulary(), count, entries);
        }
    }

    /**
     * {@inheritDoc}
     *
     * @throws IllegalStateException if the logits are not numbers, or the sampler is closed
     */
    @Override
    public int sample(MemorySegment logits, int position, int[] history) {
        if (closed) {
            throw new IllegalStateException("the sampler is closed");
        }
        require(position >= 0 && position <= history.length, "history is shorter than position");
        int likeliest = likeliest(logits, position);
        boolean changed = bias != null || !chain.isEmpty() || sampling.goesOn(position);
        boolean plain = chain.isGreedy() && !changed;
        double unit = PositionRandom.unit(sampling.seed(), position);
        int free = plain ? likeliest : choose(logits, position, history, unit, null);
        if (grammar == null) {
            return free;
        }
        grammar.follow(position, history);
        return grammar.allows(free)
                ? free
                : choose(
                        logits,
                        position,
                        history,
                        PositionRandom.unit(~sampling.seed(), position),
                        grammar);
    }

    private int choose(
            MemorySegment logits,
            int position,
            int[] history,
            double unit,
            @Nullable TokenGrammar allowed) {
        candidates.fill(logits);
        if (bias != null) {
            calls.apply(bias, candidates.array());
        }
        if (allowed != null) {
            allowed.apply(position);
        }
        if (sampling.goesOn(position)) {
            candidates.ban(endTokens);
        }
        candidates.ban(banned);
        chain.apply(position, history);
        return chain.isGreedy() ? candidates.likeliest() : candidates.draw(unit);
    }

    /** The likeliest token, after a look at every logit: samplers would not survive a NaN. */
    private int likeliest(MemorySegment logits, int position) {
        int best = -1;
        float bestLogit = Float.NEGATIVE_INFINITY;
        boolean usable = true;
        for (int id = 0; id < candidates.vocabulary(); id++) {
            float logit = logits.getAtIndex(JAVA_FLOAT, id);
            usable &= logit < Float.POSITIVE_INFINITY;
            if (logit > bestLogit) {
                bestLogit = logit;
                best = id;
            }
        }
        if (!usable || best < 0) {
            throw new IllegalStateException(
                    "the model's output for position "
                            + position
                            + " is not a number; its weights, or the stages before, are damaged");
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
