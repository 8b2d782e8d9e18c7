package coop.sahkar.worker.llama.sampling;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.LogitBias;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.llama.binding.SamplerBindings;
import coop.sahkar.worker.stage.GumbelNoise;
import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.TokenSampler;
import java.lang.foreign.MemorySegment;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Selects a token: applies logit bias, bans and the {@link SamplerChain}, then takes the argmax or
 * samples. If the grammar rejects the result, selection runs again on the tokens that the grammar
 * allows, with another random number: checking one token is cheap, checking all is not. A banned
 * token is selected only if the grammar allows no other. At the limit of a reasoning budget, the
 * {@link ReasoningTracker}'s tokens take the place of the selected ones. The tracker also decides
 * where the grammar starts.
 *
 * <p>llama.cpp's final sampling step is not used: it depends on the C++ standard library of the
 * build, and every tail must select the same token. {@link GumbelNoise} defines the replacement, or
 * {@link PositionRandom} and {@link Softmax} where a tail may be of 0.4.0.
 */
public final class LlamaSampler implements TokenSampler {
    private final Candidates candidates;
    private final Sampling sampling;

    /** The negated logit bias. */
    private final Map<Integer, Float> biasPenalties = new HashMap<>();

    private final BitSet adjusted = new BitSet();
    private final BitSet banned = new BitSet();
    private final BitSet endTokens = new BitSet();
    private final SamplerChain chain;
    private final @Nullable TokenGrammar grammar;

    /** Takes the grammar's place if reasoning precedes the content; null unless that is strict. */
    private final @Nullable TokenGrammar grammarAfterReasoning;

    private final @Nullable ReasoningTracker reasoning;
    private final TokenTexts texts;
    private boolean closed;

    public LlamaSampler(
            SamplerBindings calls, Candidates candidates, TokenTexts texts, Sampling sampling) {
        validate(sampling, candidates.vocabularySize());
        this.candidates = candidates;
        this.sampling = sampling;
        grammar = sampling.grammar().isEmpty() ? null : TokenGrammar.of(sampling.grammar(), texts);
        Sampling.ReasoningLimit limit = sampling.reasoningLimit();
        reasoning =
                limit == null
                        ? null
                        : new ReasoningTracker(limit, sampling.grammarFrom(), texts::text);
        grammarAfterReasoning =
                grammar != null && reasoning != null && reasoning.isStrict()
                        ? TokenGrammar.afterReasoning(sampling.grammar(), texts)
                        : null;
        this.texts = texts;
        sampling.logitBias().forEach((token, added) -> biasPenalties.put(token, -added));
        sampling.logitBias().forEach((token, added) -> banned.set(token, added <= LogitBias.BAN));
        sampling.stop().tokens().forEach(endTokens::set);
        chain = new SamplerChain(calls, candidates, texts::text, sampling);
    }

    private static void validate(Sampling sampling, int vocabulary) {
        require(
                sampling.samplers().values().stream().allMatch(Float::isFinite),
                "the samplers' parameters must be finite");
        require(sampling.temperature() >= 0, "the temperature must be 0 or more");
        require(
                sampling.get(Parameter.REPETITION_PENALTY) > 0,
                "the repetition penalty must be more than 0");
        require(sampling.penaltyWindow() >= -1, "the penalty window must be -1 or more");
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
        int unconstrained = select(logits, position, history, sampling.seed(), null);
        OptionalInt forced = OptionalInt.empty();
        int grammarFrom = sampling.grammarFrom();
        if (reasoning != null) {
            reasoning.advanceTo(position, history);
            forced = reasoning.forcedToken();
            grammarFrom = reasoning.grammarPosition();
            if (grammar != null && forced.isEmpty() && reasoning.awaitsStrictGrammar()) {
                return sampleBeforeContent(
                        unconstrained, reasoning, grammar, logits, position, history);
            }
        }
        TokenGrammar active =
                grammarAfterReasoning != null && reasoning != null && reasoning.hasReasoned()
                        ? grammarAfterReasoning
                        : grammar;
        if (active == null || (reasoning != null && !reasoning.allowsContent())) {
            return forced.orElse(unconstrained);
        }
        if (!active.advanceTo(grammarFrom, position, history)) {
            throw new IllegalStateException(
                    "the completion violates its grammar before position " + position);
        }
        if (forced.isPresent() && active.allows(forced.getAsInt())) {
            return forced.getAsInt();
        }
        return active.allows(unconstrained)
                ? unconstrained
                : resample(logits, position, history, () -> candidates.keep(active.allowed()));
    }

    /**
     * The model may reason, but not end the generation before its content. If its choice is neither
     * reasoning nor valid content, it starts the content as soon as its format allows that.
     */
    private int sampleBeforeContent(
            int unconstrained,
            ReasoningTracker reasoning,
            TokenGrammar grammar,
            MemorySegment logits,
            int position,
            int[] history) {
        IntPredicate precedesContent =
                token -> reasoning.precedesContent(token) && !texts.endsGeneration(token);
        if (precedesContent.test(unconstrained)) {
            return unconstrained;
        }
        boolean mayStart =
                reasoning.allowsContent()
                        && grammar.advanceTo(reasoning.grammarPosition(), position, history);
        if (mayStart && grammar.allows(unconstrained)) {
            return unconstrained;
        }
        return resample(
                logits,
                position,
                history,
                mayStart && !reasoning.awaitsHeader()
                        ? () -> candidates.keep(grammar.allowed())
                        : () -> candidates.ban(precedesContent.negate()));
    }

    /** Selects again, among the candidates that the constraint keeps. */
    private int resample(MemorySegment logits, int position, int[] history, Runnable constraint) {
        return select(logits, position, history, ~sampling.seed(), constraint);
    }

    private int select(
            MemorySegment logits,
            int position,
            int[] history,
            long seed,
            @Nullable Runnable constraint) {
        adjusted.clear();
        biasPenalties.keySet().forEach(adjusted::set);
        if (sampling.isBelowMinTokens(position)) {
            adjusted.or(endTokens);
        }
        chain.markPenalized(adjusted, position, history);
        boolean unfiltered = constraint == null && chain.isUnfiltered();
        Prefilter prefilter = constraint == null ? chain.prefilter() : Prefilter.NONE;
        fill(logits, position, unfiltered ? Prefilter.ARGMAX : prefilter);
        candidates.penalize(biasPenalties);
        if (constraint != null) {
            constraint.run();
        }
        if (sampling.isBelowMinTokens(position)) {
            candidates.ban(endTokens);
        }
        candidates.ban(banned);
        GumbelNoise noise = new GumbelNoise(seed, position);
        double uniform = PositionRandom.uniform(seed, position);
        if (unfiltered) {
            float temperature = chain.applyUnscaled(position, history);
            candidates.mergeIntoVocabulary(adjusted);
            return sampling.gumbel()
                    ? candidates.sampleVocabulary(temperature, noise)
                    : candidates.sampleVocabulary(temperature, uniform);
        }
        chain.apply(position, history);
        if (chain.isGreedy()) {
            return candidates.argmax();
        }
        return sampling.gumbel() ? candidates.sample(noise) : candidates.sample(uniform);
    }

    /** Also validates the logits, because samplers cannot handle NaN. */
    private void fill(MemorySegment logits, int position, Prefilter prefilter) {
        if (!candidates.fill(logits, prefilter, adjusted)) {
            throw new IllegalStateException(
                    "the model's output for position %d %s or an upstream stage are damaged"
                            .formatted(position, ComputeFaults.NAN_LOGITS));
        }
    }

    @Override
    public void close() {
        if (closed) {
            return;
        }
        closed = true;
        chain.close();
    }
}
