package coop.sahkar.worker.stage;

import coop.sahkar.proto.Capability;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.Ticket;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * Sampling parameters. Ranges are validated where requests enter the pool.
 *
 * @param samplers the parameters that are set; {@code SamplingMessage} defines each
 * @param order the samplers to apply, by name; empty for all of them in the default order
 * @param dryBreakers the strings that end a repetition for the DRY sampler
 * @param logitBias added to the logits of these tokens; -100 or less bans a token
 * @param seed determines the random choice, together with the position
 * @param gumbel whether tokens are selected with {@link GumbelNoise}, or else as in 0.4.0, by the
 *     cumulative distribution; it follows from the ticket
 * @param logprobs 0 for no logprobs; n for the logprobs of the sampled token and the top n - 1
 *     tokens
 * @param grammar a GBNF grammar with a {@code root} rule that constrains sampling; empty for none
 * @param grammarFrom the position of the first token that the grammar applies to
 * @param embedding whether to return the hidden state that the first token was sampled from
 * @param forced tokens that are emitted first, regardless of their probability
 * @param stop the stop tokens and the minimum length
 * @param reasoningLimit null if reasoning is unlimited and no grammar waits for its end
 */
public record Sampling(
        Map<Parameter, Float> samplers,
        List<String> order,
        List<String> dryBreakers,
        SortedMap<Integer, Float> logitBias,
        long seed,
        boolean gumbel,
        int logprobs,
        String grammar,
        int grammarFrom,
        boolean embedding,
        Forced forced,
        Stop stop,
        @Nullable ReasoningLimit reasoningLimit) {
    /**
     * Parameters of the DRY penalty.
     *
     * @param multiplier 0 is off
     * @param window how many recent tokens are searched; 0 is the whole session
     */
    public record Dry(
            float multiplier, float base, int allowedLength, int window, List<String> breakers) {}

    /**
     * Tokens that are emitted regardless of their probability.
     *
     * @param from the position of the first forced token
     * @param margins whether each one's logprob comes with its {@link TokenMargin}
     */
    public record Forced(int from, List<Integer> tokens, boolean margins) {
        static final Forced NONE = new Forced(0, List.of(), false);

        /** Returns the forced token at a position; empty if the position is sampled freely. */
        public OptionalInt tokenAt(int position) {
            int index = position - from;
            return index >= 0 && index < tokens.size()
                    ? OptionalInt.of(tokens.get(index))
                    : OptionalInt.empty();
        }
    }

    /**
     * Stop conditions of a generation.
     *
     * @param tokens the stop tokens, possibly in addition to the model's end-of-generation tokens
     * @param minTokens the number of tokens to generate before a stop token is allowed
     */
    public record Stop(List<Integer> tokens, int minTokens) {
        static final Stop MODEL_DEFAULT = new Stop(List.of(), 0);
    }

    /** What ends reasoning; {@code ReasoningLimitMessage} defines each parameter. */
    public record ReasoningLimit(
            int tokens,
            String startTag,
            List<String> endTags,
            List<Integer> forced,
            int openAt,
            boolean lazyGrammar,
            @Nullable DeferredGrammar deferredGrammar) {}

    /** {@code DeferredGrammarMessage} defines each parameter. */
    public record DeferredGrammar(
            List<String> contentHeaders, String messageStart, List<String> markers) {}

    public float get(Parameter parameter) {
        return samplers.getOrDefault(parameter, parameter.unsetValue());
    }

    public boolean isOn(SamplerType type) {
        return type.isOn(this::get);
    }

    /** 0 is greedy: the most likely token after penalties and bias. */
    public float temperature() {
        return get(Parameter.TEMPERATURE);
    }

    public int topK() {
        return (int) get(Parameter.TOP_K);
    }

    public float topP() {
        return get(Parameter.TOP_P);
    }

    public float minP() {
        return get(Parameter.MIN_P);
    }

    /** The number of tokens that count as recent; -1 is the whole session. */
    public int penaltyWindow() {
        return (int) get(Parameter.PENALTY_WINDOW);
    }

    public Dry dry() {
        return new Dry(
                get(Parameter.DRY_MULTIPLIER),
                get(Parameter.DRY_BASE),
                (int) get(Parameter.DRY_ALLOWED_LENGTH),
                Math.max(0, (int) get(Parameter.DRY_PENALTY_LAST_N)),
                dryBreakers);
    }

    /** Returns true if the token at this position must not end the generation. */
    public boolean isBelowMinTokens(int position) {
        return position < (long) grammarFrom + stop.minTokens;
    }

    /** Returns a copy whose grammar and forced tokens, if any, start at the given position. */
    public Sampling startingAt(int position) {
        return toBuilder()
                .grammarFrom(position)
                .forced(new Forced(position, forced.tokens(), forced.margins()))
                .build();
    }

    /** Returns a copy that selects tokens by the rule which this ticket names. */
    public Sampling under(Ticket ticket) {
        return toBuilder().gumbel(ticket.required().contains(Capability.GUMBEL_SAMPLING)).build();
    }

    public static Builder builder() {
        return new Builder();
    }

    public Builder toBuilder() {
        Builder builder = builder();
        samplers.forEach(builder::set);
        return builder.order(order)
                .dryBreakers(dryBreakers)
                .logitBias(logitBias)
                .seed(seed)
                .gumbel(gumbel)
                .logprobs(logprobs)
                .grammar(grammar)
                .grammarFrom(grammarFrom)
                .embedding(embedding)
                .forced(forced)
                .stop(stop)
                .reasoningLimit(reasoningLimit);
    }

    /** Starts from greedy sampling, with every filter and penalty off. */
    public static final class Builder {
        private final Map<Parameter, Float> samplers = new EnumMap<>(Parameter.class);
        private List<String> order = List.of();
        private List<String> dryBreakers = List.of();
        private SortedMap<Integer, Float> logitBias = Collections.emptySortedMap();
        private long seed;
        private boolean gumbel;
        private int logprobs;
        private String grammar = "";
        private int grammarFrom;
        private boolean embedding;
        private Forced forced = Forced.NONE;
        private Stop stop = Stop.MODEL_DEFAULT;
        private @Nullable ReasoningLimit reasoningLimit;

        private Builder() {}

        public Builder set(Parameter parameter, float value) {
            if (value == parameter.unsetValue()) {
                samplers.remove(parameter);
            } else {
                samplers.put(parameter, value);
            }
            return this;
        }

        public Builder temperature(float value) {
            return set(Parameter.TEMPERATURE, value);
        }

        public Builder order(List<String> value) {
            order = value;
            return this;
        }

        public Builder dryBreakers(List<String> value) {
            dryBreakers = value;
            return this;
        }

        public Builder logitBias(SortedMap<Integer, Float> value) {
            logitBias = value;
            return this;
        }

        public Builder seed(long value) {
            seed = value;
            return this;
        }

        public Builder gumbel(boolean value) {
            gumbel = value;
            return this;
        }

        public Builder logprobs(int value) {
            logprobs = value;
            return this;
        }

        public Builder grammar(String value) {
            grammar = value;
            return this;
        }

        public Builder grammarFrom(int value) {
            grammarFrom = value;
            return this;
        }

        public Builder embedding(boolean value) {
            embedding = value;
            return this;
        }

        public Builder forced(Forced value) {
            forced = value;
            return this;
        }

        public Builder stop(Stop value) {
            stop = value;
            return this;
        }

        public Builder reasoningLimit(@Nullable ReasoningLimit value) {
            reasoningLimit = value;
            return this;
        }

        public Sampling build() {
            return new Sampling(
                    Collections.unmodifiableMap(new EnumMap<>(samplers)),
                    order,
                    dryBreakers,
                    logitBias,
                    seed,
                    gumbel,
                    logprobs,
                    grammar,
                    grammarFrom,
                    embedding,
                    forced,
                    stop,
                    reasoningLimit);
        }
    }
}
