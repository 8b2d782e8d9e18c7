package coop.sahkar.worker.ring;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.SamplingRanges;
import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.v1.DeferredGrammarMessage;
import coop.sahkar.proto.v1.ReasoningLimitMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.worker.stage.Sampling;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** Converts sampling parameters to and from protobuf, and validates their ranges. */
public final class SamplingAdapter {

    private SamplingAdapter() {}

    /** Converts from protobuf and fills in defaults for unset fields. Does not validate. */
    public static Sampling fromWire(SamplingMessage wire) {
        Sampling.Builder sampling = Sampling.builder();
        for (Parameter parameter : Parameter.values()) {
            float value = parameter.get(wire);
            sampling.set(parameter, value == 0 ? parameter.unsetValue() : value);
        }
        return sampling.order(List.copyOf(wire.getExtended().getSamplersList()))
                .dryBreakers(List.copyOf(wire.getExtended().getDrySequenceBreakersList()))
                .logitBias(new TreeMap<>(wire.getLogitBiasMap()))
                .seed(wire.getSeed())
                .logprobs(wire.getChances())
                .grammar(wire.getGrammar())
                .grammarFrom(wire.getGrammarFrom())
                .embedding(wire.getEmbedding())
                .forced(
                        new Sampling.Forced(
                                wire.getForcedFrom(),
                                List.copyOf(wire.getForcedList()),
                                wire.getMargins()))
                .stop(new Sampling.Stop(List.copyOf(wire.getStopTokensList()), wire.getMinTokens()))
                .reasoningLimit(
                        wire.hasReasoningLimit() ? fromWire(wire.getReasoningLimit()) : null)
                .build();
    }

    private static Sampling.ReasoningLimit fromWire(ReasoningLimitMessage wire) {
        return new Sampling.ReasoningLimit(
                wire.getTokens(),
                wire.getStartTag(),
                List.copyOf(wire.getEndTagsList()),
                List.copyOf(wire.getForcedList()),
                wire.getOpenAt(),
                wire.getLazyGrammar(),
                wire.hasDeferredGrammar() ? fromWire(wire.getDeferredGrammar()) : null);
    }

    private static Sampling.DeferredGrammar fromWire(DeferredGrammarMessage wire) {
        return new Sampling.DeferredGrammar(
                List.copyOf(wire.getContentHeadersList()),
                wire.getMessageStart(),
                List.copyOf(wire.getMarkersList()));
    }

    public static SamplingMessage toWire(Sampling sampling) {
        SamplingMessage.Builder wire = samplers(sampling);
        Sampling.ReasoningLimit limit = sampling.reasoningLimit();
        if (limit != null) {
            wire.getReasoningLimitBuilder()
                    .setTokens(limit.tokens())
                    .setStartTag(limit.startTag())
                    .addAllEndTags(limit.endTags())
                    .addAllForced(limit.forced())
                    .setOpenAt(limit.openAt())
                    .setLazyGrammar(limit.lazyGrammar());
            Sampling.DeferredGrammar deferred = limit.deferredGrammar();
            if (deferred != null) {
                wire.getReasoningLimitBuilder()
                        .getDeferredGrammarBuilder()
                        .addAllContentHeaders(deferred.contentHeaders())
                        .setMessageStart(deferred.messageStart())
                        .addAllMarkers(deferred.markers());
            }
        }
        return wire.putAllLogitBias(sampling.logitBias())
                .setSeed(sampling.seed())
                .setChances(sampling.logprobs())
                .setGrammar(sampling.grammar())
                .setGrammarFrom(sampling.grammarFrom())
                .setEmbedding(sampling.embedding())
                .addAllForced(sampling.forced().tokens())
                .setForcedFrom(sampling.forced().from())
                .setMargins(sampling.forced().margins())
                .addAllStopTokens(sampling.stop().tokens())
                .setMinTokens(sampling.stop().minTokens())
                .build();
    }

    private static SamplingMessage.Builder samplers(Sampling sampling) {
        SamplingMessage.Builder wire = SamplingMessage.newBuilder();
        for (Parameter parameter : Parameter.values()) {
            parameter.set(wire, sampling.get(parameter));
        }
        wire.getExtendedBuilder()
                .addAllSamplers(sampling.order())
                .addAllDrySequenceBreakers(sampling.dryBreakers());
        return wire;
    }

    /**
     * Validates every parameter.
     *
     * @param vocabularySize the vocabulary size; 0 if unknown on this worker
     * @return the first out-of-range parameter, under its name in the API request
     */
    public static Optional<Problem> check(Sampling sampling, int vocabularySize) {
        return SamplingRanges.check(samplers(sampling).build())
                .or(() -> checkTopK(sampling.topK(), vocabularySize))
                .or(() -> checkLogitBias(sampling.logitBias(), vocabularySize))
                .or(() -> checkLogprobs(sampling.logprobs()))
                .or(() -> checkGrammar(sampling))
                .or(() -> checkForced(sampling.forced(), vocabularySize))
                .or(() -> checkStop(sampling.stop(), vocabularySize))
                .or(() -> checkReasoningLimit(sampling.reasoningLimit(), vocabularySize));
    }

    private static Optional<Problem> checkReasoningLimit(
            Sampling.@Nullable ReasoningLimit limit, int vocabularySize) {
        if (limit == null) {
            return Optional.empty();
        }
        if (limit.forced().isEmpty() || !inVocabulary(limit.forced(), vocabularySize)) {
            return Optional.of(
                    Problem.inField(
                            ReasoningBudgets.END_TAGS_FIELD,
                            "The model has no tokens for the end tag of the reasoning budget."));
        }
        Sampling.DeferredGrammar deferred = limit.deferredGrammar();
        if (deferred != null
                && !(areTags(deferred.contentHeaders())
                        && areTags(deferred.markers())
                        && areTags(List.of(deferred.messageStart())))) {
            return Optional.of(
                    Problem.inField(
                            "grammar", "A deferred grammar has too many or too long headers."));
        }
        return ReasoningBudgets.checkTags(limit.startTag(), limit.endTags());
    }

    private static boolean areTags(List<String> texts) {
        return texts.size() <= Limits.MAX_REASONING_END_TAGS
                && texts.stream()
                        .allMatch(text -> text.length() <= Limits.MAX_REASONING_BUDGET_TEXT_CHARS);
    }

    private static Optional<Problem> checkLogprobs(int logprobs) {
        return logprobs >= 0 && logprobs <= Limits.MAX_TOP_CHANCES + 1
                ? Optional.empty()
                : Optional.of(
                        Problem.inField(
                                "top_logprobs",
                                "top_logprobs must be 0 to %d.".formatted(Limits.MAX_TOP_CHANCES)));
    }

    private static Optional<Problem> checkGrammar(Sampling sampling) {
        if (sampling.grammarFrom() < 0 || sampling.grammarFrom() > Limits.MAX_POSITIONS) {
            return Optional.of(
                    Problem.inField(
                            "grammar_from",
                            "grammar_from must be a position, 0 to %d."
                                    .formatted(Limits.MAX_POSITIONS)));
        }
        return Grammar.faultWithTools(sampling.grammar())
                .map(error -> Problem.inField("grammar", "The grammar " + error + "."));
    }

    private static Optional<Problem> checkStop(Sampling.Stop stop, int vocabularySize) {
        boolean withinLimit = stop.tokens().size() <= Limits.MAX_LOGIT_BIAS;
        if (!withinLimit || !inVocabulary(stop.tokens(), vocabularySize)) {
            return Optional.of(
                    Problem.inField(
                            "stop_token_ids",
                            "stop_token_ids must name at most %d tokens, which the model has."
                                    .formatted(Limits.MAX_LOGIT_BIAS)));
        }
        return stop.minTokens() >= 0
                ? Optional.empty()
                : Optional.of(Problem.inField("min_tokens", "min_tokens must be 0 or more."));
    }

    private static boolean inVocabulary(List<Integer> tokens, int vocabularySize) {
        return tokens.stream()
                .allMatch(id -> id >= 0 && (vocabularySize == 0 || id < vocabularySize));
    }

    private static Optional<Problem> checkForced(Sampling.Forced forced, int vocabularySize) {
        boolean known = inVocabulary(forced.tokens(), vocabularySize);
        boolean fits = forced.from() >= 0 && forced.tokens().size() <= Limits.MAX_POSITIONS;
        return known && fits
                ? Optional.empty()
                : Optional.of(
                        Problem.inField("prompt", "prompt names a token that the model lacks."));
    }

    private static Optional<Problem> checkTopK(int topK, int vocabularySize) {
        return vocabularySize == 0 || topK <= vocabularySize
                ? Optional.empty()
                : Optional.of(
                        Problem.inField(
                                "top_k",
                                "top_k must be 0 (off) to %d, not %d."
                                        .formatted(vocabularySize, topK)));
    }

    private static Optional<Problem> checkLogitBias(Map<Integer, Float> bias, int vocabularySize) {
        if (bias.size() > Limits.MAX_LOGIT_BIAS) {
            return Optional.of(
                    Problem.inField(
                            "logit_bias",
                            "logit_bias has %d entries; at most %d are allowed."
                                    .formatted(bias.size(), Limits.MAX_LOGIT_BIAS)));
        }
        for (Map.Entry<Integer, Float> entry : bias.entrySet()) {
            int token = entry.getKey();
            if (token < 0 || (vocabularySize > 0 && token >= vocabularySize)) {
                return Optional.of(
                        Problem.inField(
                                "logit_bias",
                                "logit_bias names token %s, which the model does not have."
                                        .formatted(Integer.toUnsignedString(token))));
            }
            if (!Float.isFinite(entry.getValue())) {
                return Optional.of(
                        Problem.inField(
                                "logit_bias",
                                "logit_bias of token %d is not a finite number.".formatted(token)));
            }
        }
        return Optional.empty();
    }
}
