package coop.sahkar.client;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Sampling and length options of a request. The client only rejects negative counts; the pool
 * validates all other ranges and names the invalid field.
 *
 * <p>A sampling parameter that the application does not set takes the model's default, if it has
 * one; see {@link #unsetParameters}. Otherwise the temperature is 1, the penalty window is 64, and
 * the other samplers are off.
 *
 * @param maxTokens the maximum number of tokens to generate, reduced if the prompt leaves less
 *     context; 0 selects the pool's default (2048 unless its policy says otherwise); a value above
 *     the model's context length is rejected
 * @param stop stop sequences; the completion ends before the first one that appears
 * @param timeout the time limit for the whole completion; empty for none
 * @param temperature the sampling temperature; 0 is greedy
 * @param topK keeps the k most likely tokens; 0 disables
 * @param topP keeps the smallest set of tokens with this cumulative probability; 1 disables
 * @param minP drops tokens whose probability is below this fraction of the highest; 0 disables
 * @param typicalP locally typical sampling; 1 disables
 * @param repetitionPenalty divides the logits of recent tokens; 1 disables
 * @param frequencyPenalty subtracted per occurrence among the recent tokens; 0 disables
 * @param presencePenalty subtracted once for each recent token; 0 disables
 * @param penaltyWindow the number of recent tokens that penalties consider; -1 for the whole
 *     session
 * @param logitBias added to the logits, by token id
 * @param seed the same request with the same seed gives the same text; empty for a random seed
 * @param prediction the predicted output, such as a file being edited; a pool uses it to generate
 *     the same text faster. It is not sent to other providers
 * @param drafts whether a pool may use speculative decoding. Batched tokens round differently in
 *     the last bits; if false, each token is computed on its own
 * @param servedBy the names of the accounts whose workers may serve the request; empty for all that
 *     the API key allows
 * @param toolChoice whether the model must call a tool
 * @param reasoningEffort how much a reasoning model reasons, such as {@code low} or {@code high};
 *     {@code none} turns reasoning off where the model allows it; empty for its default
 * @param logprobs how many of the most likely tokens to report with each token's log probability;
 *     empty for no logprobs
 * @param extended further samplers and output constraints
 */
public record GenerationOptions(
        int maxTokens,
        List<String> stop,
        Optional<Duration> timeout,
        float temperature,
        int topK,
        float topP,
        float minP,
        float typicalP,
        float repetitionPenalty,
        float frequencyPenalty,
        float presencePenalty,
        int penaltyWindow,
        Map<Integer, Float> logitBias,
        OptionalLong seed,
        String prediction,
        boolean drafts,
        List<String> servedBy,
        ToolChoice toolChoice,
        String reasoningEffort,
        OptionalInt logprobs,
        ExtendedOptions extended) {
    private static final int DEFAULT_PENALTY_WINDOW = 64;
    private static final List<String> SAMPLING_PARAMETERS =
            List.of(
                    "temperature",
                    "top_k",
                    "top_p",
                    "min_p",
                    "typical_p",
                    "repetition_penalty",
                    "frequency_penalty",
                    "presence_penalty",
                    "penalty_window");

    /** Samples with the model's defaults, or else at temperature 1, until the model stops. */
    public static final GenerationOptions DEFAULT = builder().build();

    public GenerationOptions {
        stop = List.copyOf(stop);
        servedBy = List.copyOf(servedBy);
        logitBias = Map.copyOf(logitBias);
        requireNonNegative("maxTokens", maxTokens);
        requireNonNegative("topK", topK);
        requireNonNegative("logprobs", logprobs.orElse(0));
        logitBias.keySet().forEach(token -> requireNonNegative("logitBias", token));
        if (timeout.filter(t -> t.isZero() || t.isNegative()).isPresent()) {
            throw new IllegalArgumentException("timeout must be positive, not " + timeout.get());
        }
    }

    public static Builder builder() {
        return new Builder();
    }

    /**
     * Returns the non-default options that not every provider supports, by their names in the
     * OpenAI API or, where it has none, the names that most servers use.
     */
    public SortedSet<String> parameters() {
        SortedSet<String> names = new TreeSet<>(extended.parameters().keySet());
        addIf(names, "logprobs", logprobs.isPresent());
        addIf(names, "seed", seed.isPresent());
        addIf(names, "top_k", topK != 0);
        addIf(names, "min_p", minP != 0);
        addIf(names, "typical_p", typicalP != 1);
        addIf(names, "repetition_penalty", repetitionPenalty != 1);
        addIf(names, "frequency_penalty", frequencyPenalty != 0);
        addIf(names, "presence_penalty", presencePenalty != 0);
        addIf(names, "penalty_window", penaltyWindow != DEFAULT_PENALTY_WINDOW);
        addIf(names, "logit_bias", !logitBias.isEmpty());
        addIf(names, "reasoning_effort", !reasoningEffort.isEmpty());
        addIf(names, "served_by", !servedBy.isEmpty());
        return names;
    }

    /**
     * Returns the sampling parameters that the application has not set, by their names in the HTTP
     * API. A pool uses the model's default for each, if there is one, instead of the value in these
     * options. For options from a constructor, these are the parameters that have the value of
     * {@link #DEFAULT}.
     */
    public Set<String> unsetParameters() {
        Set<String> marked = extended.unset();
        return marked == null ? neutralParameters() : marked;
    }

    private Set<String> neutralParameters() {
        Set<String> names = new TreeSet<>(SAMPLING_PARAMETERS);
        names.removeAll(parameters());
        names.removeIf(name -> name.equals("temperature") && temperature != 1);
        names.removeIf(name -> name.equals("top_p") && topP != 1);
        return Collections.unmodifiableSet(names);
    }

    private static void addIf(Set<String> names, String name, boolean condition) {
        if (condition) {
            names.add(name);
        }
    }

    private static void requireNonNegative(String name, int value) {
        if (value < 0) {
            throw new IllegalArgumentException(name + " must not be negative, it is " + value);
        }
    }

    /** Builds options; anything not set keeps its default. */
    public static final class Builder {
        private int maxTokens;
        private List<String> stop = List.of();
        private Optional<Duration> timeout = Optional.empty();
        private float temperature = 1;
        private int topK;
        private float topP = 1;
        private float minP;
        private float typicalP = 1;
        private float repetitionPenalty = 1;
        private float frequencyPenalty;
        private float presencePenalty;
        private int penaltyWindow = DEFAULT_PENALTY_WINDOW;
        private Map<Integer, Float> logitBias = Map.of();
        private OptionalLong seed = OptionalLong.empty();
        private String prediction = "";
        private boolean drafts = true;
        private List<String> servedBy = List.of();
        private ToolChoice toolChoice = ToolChoice.AUTO;
        private String reasoningEffort = "";
        private OptionalInt logprobs = OptionalInt.empty();
        private ExtendedOptions extended = ExtendedOptions.NONE;

        /** Null until a sampling parameter gets a value. */
        private @Nullable Set<String> unset;

        private Builder() {}

        private Set<String> unset() {
            if (unset == null) {
                unset = new TreeSet<>(SAMPLING_PARAMETERS);
            }
            return unset;
        }

        private Builder markSet(String name) {
            unset().remove(name);
            return this;
        }

        /**
         * Sets the maximum number of tokens to generate; 0, the default, leaves the limit to the
         * provider.
         */
        public Builder maxTokens(int value) {
            maxTokens = value;
            return this;
        }

        /** Sets the stop sequences; the completion ends before the first one that appears. */
        public Builder stop(String... values) {
            stop = List.of(values);
            return this;
        }

        /** Sets the time limit for the whole completion. */
        public Builder timeout(Duration value) {
            timeout = Optional.of(value);
            return this;
        }

        /** Sets the temperature; 0 is greedy. */
        public Builder temperature(double value) {
            temperature = (float) value;
            return markSet("temperature");
        }

        /**
         * Sets the temperature for a model without a default one, unless {@link #temperature} is
         * set.
         */
        public Builder fallbackTemperature(double value) {
            if (unset().contains("temperature")) {
                temperature = (float) value;
            }
            return this;
        }

        /** Keeps the k most likely tokens; 0 disables. */
        public Builder topK(int value) {
            topK = value;
            return markSet("top_k");
        }

        /** Keeps the smallest set of tokens with this cumulative probability; 1 disables. */
        public Builder topP(double value) {
            topP = (float) value;
            return markSet("top_p");
        }

        /** Drops tokens whose probability is below this fraction of the highest; 0 disables. */
        public Builder minP(double value) {
            minP = (float) value;
            return markSet("min_p");
        }

        /** Locally typical sampling; 1 is off. */
        public Builder typicalP(double value) {
            typicalP = (float) value;
            return markSet("typical_p");
        }

        /** Divides the logits of recent tokens; 1 is off. */
        public Builder repetitionPenalty(double value) {
            repetitionPenalty = (float) value;
            return markSet("repetition_penalty");
        }

        /** Subtracted per occurrence among the recent tokens; 0 is off. */
        public Builder frequencyPenalty(double value) {
            frequencyPenalty = (float) value;
            return markSet("frequency_penalty");
        }

        /** Subtracted once for each recent token; 0 is off. */
        public Builder presencePenalty(double value) {
            presencePenalty = (float) value;
            return markSet("presence_penalty");
        }

        /** Sets the number of recent tokens that penalties consider; -1 for the whole session. */
        public Builder penaltyWindow(int value) {
            penaltyWindow = value;
            return markSet("penalty_window");
        }

        /** Sets the bias added to the logits, by token id. */
        public Builder logitBias(Map<Integer, Float> value) {
            logitBias = value;
            return this;
        }

        /** Sets the seed; the same request with the same seed gives the same text. */
        public Builder seed(long value) {
            seed = OptionalLong.of(value);
            return this;
        }

        /** Sets the predicted output, which lets a pool generate faster. */
        public Builder prediction(String value) {
            prediction = value;
            return this;
        }

        /** Sets whether a pool may use speculative decoding. Default: true. */
        public Builder drafts(boolean value) {
            drafts = value;
            return this;
        }

        /**
         * Restricts the request to the workers of these accounts. It fails rather than use another
         * worker or an HTTP provider. The coordinator still sees the text.
         *
         * @throws IllegalArgumentException if no account is named, or a name is blank
         */
        public Builder servedBy(String... accounts) {
            List<String> names = List.of(accounts);
            if (names.isEmpty() || names.stream().anyMatch(String::isBlank)) {
                throw new IllegalArgumentException(
                        "served_by needs account names; leave it out to allow any worker");
            }
            servedBy = names;
            return this;
        }

        /** Sets whether the model must call a tool. Default: {@link ToolChoice#AUTO}. */
        public Builder toolChoice(ToolChoice value) {
            toolChoice = value;
            return this;
        }

        /**
         * Sets how much the model reasons: {@code none}, {@code low}, {@code medium} or {@code
         * high}.
         */
        public Builder reasoningEffort(String value) {
            reasoningEffort = value.strip().toLowerCase(Locale.ROOT);
            return this;
        }

        /**
         * Asks for each token's log probability, with the {@code top} most likely tokens, 0 to 20.
         */
        public Builder logprobs(int top) {
            logprobs = OptionalInt.of(top);
            return this;
        }

        /** Sets further samplers, such as DRY and XTC, and output constraints. */
        public Builder extended(ExtendedOptions value) {
            extended = value;
            return this;
        }

        public GenerationOptions build() {
            GenerationOptions unmarked = create(extended.markUnset(null));
            return unset == null || unmarked.unsetParameters().equals(unset)
                    ? unmarked
                    : create(extended.markUnset(Collections.unmodifiableSet(new TreeSet<>(unset))));
        }

        private GenerationOptions create(ExtendedOptions marked) {
            return new GenerationOptions(
                    maxTokens,
                    stop,
                    timeout,
                    temperature,
                    topK,
                    topP,
                    minP,
                    typicalP,
                    repetitionPenalty,
                    frequencyPenalty,
                    presencePenalty,
                    penaltyWindow,
                    logitBias,
                    seed,
                    prediction,
                    drafts,
                    servedBy,
                    toolChoice,
                    reasoningEffort,
                    logprobs,
                    marked);
        }
    }
}
