package coop.sahkar.client;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The samplers, output constraints and limits that a pool shares with llama-server or vLLM.
 * Immutable: start with {@link #NONE}, and each method returns a copy. The pool validates the
 * ranges. A request skips an HTTP provider unless that {@code takes} each of the {@link
 * #parameters}.
 */
public final class ExtendedOptions {
    /** Everything is off. */
    public static final ExtendedOptions NONE = new ExtendedOptions(Map.of(), null);

    private final Map<String, Object> parameters;

    /**
     * {@link GenerationOptions#unsetParameters}, where the values do not imply it; otherwise null.
     * It is stored here because a released record cannot gain a component.
     */
    private final @Nullable Set<String> unset;

    private ExtendedOptions(Map<String, Object> parameters, @Nullable Set<String> unset) {
        this.parameters = parameters;
        this.unset = unset;
    }

    @Nullable Set<String> unset() {
        return unset;
    }

    ExtendedOptions markUnset(@Nullable Set<String> names) {
        return new ExtendedOptions(parameters, names);
    }

    /** Keeps tokens whose logit is within this many standard deviations of the highest. */
    public ExtendedOptions topNSigma(double value) {
        return set("top_n_sigma", (float) value);
    }

    /** Drops tokens less likely than this times the square of the highest probability. */
    public ExtendedOptions topA(double value) {
        return set("top_a", (float) value);
    }

    /** Penalizes repeated sequences with DRY, and llama.cpp's defaults for its other parameters. */
    public ExtendedOptions dry(double multiplier) {
        return dry(multiplier, 1.75, 2, List.of("\n", ":", "\"", "*"));
    }

    /**
     * Subtracts {@code multiplier * base ^ (n - allowedLength)} from the logit of a token that
     * would extend a repetition of n tokens.
     *
     * @param breakers the strings that end a repetition
     */
    public ExtendedOptions dry(
            double multiplier, double base, int allowedLength, List<String> breakers) {
        return set("dry_multiplier", (float) multiplier)
                .set("dry_base", (float) base)
                .setCount("dry_allowed_length", allowedLength, 0)
                .set("dry_sequence_breakers", List.copyOf(breakers));
    }

    /** Sets how many recent tokens DRY searches. Default: the whole session. */
    public ExtendedOptions dryWindow(int tokens) {
        return setCount("dry_penalty_last_n", tokens, 1);
    }

    /**
     * With this probability, keeps only the least likely of the tokens above the threshold (XTC).
     */
    public ExtendedOptions xtc(double probability, double threshold) {
        return set("xtc_probability", (float) probability).set("xtc_threshold", (float) threshold);
    }

    /**
     * Varies the temperature by up to {@code range} with the entropy; an exponent of 1 is linear.
     */
    public ExtendedOptions dynamicTemperature(double range, double exponent) {
        return set("dynatemp_range", (float) range).set("dynatemp_exponent", (float) exponent);
    }

    /** Makes typical, top-p, min-p and XTC sampling keep at least this many tokens. */
    public ExtendedOptions minKeep(int tokens) {
        return setCount("min_keep", tokens, 0);
    }

    /** Applies only these samplers, in this order, such as {@code "temperature", "min_p"}. */
    public ExtendedOptions samplers(String... names) {
        return set("samplers", List.of(names));
    }

    /** Sets how many tokens the model generates before it may stop. */
    public ExtendedOptions minTokens(int tokens) {
        return setCount("min_tokens", tokens, 0);
    }

    /** Ends the completion at these token ids, as well as at the model's own. */
    public ExtendedOptions stopTokens(int... ids) {
        IntStream.of(ids).forEach(id -> requireAtLeast("stop_token_ids", id, 0));
        return set("stop_token_ids", IntStream.of(ids).boxed().toList());
    }

    /** Constrains the output to a GBNF grammar. The request must have no format and no tools. */
    public ExtendedOptions grammar(String gbnf) {
        return set("grammar", gbnf);
    }

    /**
     * Limits each reasoning block of a chat to this many tokens. At the limit the reasoning ends,
     * and the model answers. 0 ends it at once, and {@link Integer#MAX_VALUE} lifts the limit that
     * the pool's operator has set for the model.
     */
    public ExtendedOptions reasoningBudget(int tokens) {
        return setCount("reasoning_budget_tokens", tokens, 0);
    }

    /**
     * Sets a text that is added to the reasoning when it reaches its budget, such as "Time to
     * answer."
     */
    public ExtendedOptions reasoningBudgetMessage(String text) {
        return set("reasoning_budget_message", text);
    }

    /**
     * Makes the request idle-only work, like OpenAI's {@code service_tier: "flex"}. It runs only
     * while nobody else needs the workers, is outside the limits per minute, and counts less
     * against the day's.
     */
    public ExtendedOptions flex() {
        return set("service_tier", "flex");
    }

    /** Returns what is set, by the names of the HTTP API. */
    public Map<String, Object> parameters() {
        return parameters;
    }

    private ExtendedOptions setCount(String name, int value, int min) {
        requireAtLeast(name, value, min);
        return set(name, value);
    }

    private static void requireAtLeast(String name, int value, int min) {
        if (value < min) {
            throw new IllegalArgumentException(
                    name + " must be at least " + min + ", not " + value);
        }
    }

    private ExtendedOptions set(String name, Object value) {
        Map<String, Object> copy = new TreeMap<>(parameters);
        copy.put(name, value);
        return new ExtendedOptions(Collections.unmodifiableMap(copy), unset);
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof ExtendedOptions options
                && parameters.equals(options.parameters)
                && Objects.equals(unset, options.unset);
    }

    @Override
    public int hashCode() {
        return parameters.hashCode();
    }

    @Override
    public String toString() {
        return parameters.toString();
    }
}
