package coop.sahkar.proto;

import static coop.sahkar.proto.SamplingRanges.format;

import coop.sahkar.proto.SamplerType.Parameter;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The request parameters for which a model can have a default, with their names in GGUF files.
 * Pools store defaults under their own names, so never rename one.
 */
@Internal
public enum DefaultParameter {
    TEMPERATURE(Parameter.TEMPERATURE, "temp"),
    TOP_K(Parameter.TOP_K),
    TOP_P(Parameter.TOP_P),
    MIN_P(Parameter.MIN_P),
    TYPICAL_P(Parameter.TYPICAL_P, "typ_p", "typical"),
    REPETITION_PENALTY(Parameter.REPETITION_PENALTY, "repeat_penalty", "penalty_repeat"),
    FREQUENCY_PENALTY(Parameter.FREQUENCY_PENALTY),
    PRESENCE_PENALTY(Parameter.PRESENCE_PENALTY),
    PENALTY_WINDOW(Parameter.PENALTY_WINDOW, "repeat_last_n", "penalty_last_n"),
    XTC_PROBABILITY(Parameter.XTC_PROBABILITY),
    XTC_THRESHOLD(Parameter.XTC_THRESHOLD),
    /** Not a number: the samplers' names in their order, separated by semicolons. */
    SAMPLERS(null, "sequence"),
    REASONING_BUDGET(null, "reasoning_budget_tokens"),
    /** Not a number: {@code true} or {@code false}; see {@link ReasoningSwitch}. */
    ENABLE_THINKING(null, "reasoning", "thinking", "think");

    private final @Nullable Parameter sampling;

    @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable
    private final List<String> spellings;

    DefaultParameter(@Nullable Parameter sampling, String... spellings) {
        this.sampling = sampling;
        this.spellings = List.of(spellings);
    }

    /** Its row in the table of samplers, if it has one. */
    public Optional<Parameter> sampling() {
        return Optional.ofNullable(sampling);
    }

    private float min() {
        return sampling == null ? 0 : sampling.min();
    }

    private float max() {
        return sampling == null ? Limits.MAX_POSITIONS : sampling.max();
    }

    /** Its name in the HTTP API, on the wire and in the replicated state. */
    public String wireName() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Its name in the APIs of llama-server and Ollama. */
    public String llamaName() {
        return this == REASONING_BUDGET
                ? "reasoning_budget_tokens"
                : sampling().map(Parameter::llamaName).orElse(wireName());
    }

    /** Finds a parameter by its own name, llama-server's or that of its GGUF key. */
    public static Optional<DefaultParameter> named(String name) {
        String spelled = name.strip().toLowerCase(Locale.ROOT).replace('-', '_');
        return Arrays.stream(values())
                .filter(one -> one.wireName().equals(spelled) || one.spellings.contains(spelled))
                .findFirst();
    }

    /** Returns the canonical text of a value; empty if the value is invalid. */
    public Optional<String> normalize(String text) {
        if (this == SAMPLERS) {
            return normalizeOrder(text);
        }
        if (this == ENABLE_THINKING) {
            return Optional.of(text).filter(List.of("true", "false")::contains);
        }
        String number = text.strip();
        if (!number.matches("[-+]?(\\d{1,12}(\\.\\d{0,20})?|\\.\\d{1,20})([eE][-+]?\\d{1,2})?")) {
            return Optional.empty();
        }
        float parsed = Float.parseFloat(number);
        float value = this == TOP_K && parsed == -1 ? 0 : parsed; // both turn it off
        boolean valid =
                value >= min()
                        && value <= max()
                        && (!isInteger() || value == Math.rint(value))
                        && (this != PENALTY_WINDOW || value != 0);
        return valid ? Optional.of(format(value)) : Optional.empty();
    }

    private static Optional<String> normalizeOrder(String text) {
        List<String> names = new ArrayList<>();
        for (String name : text.strip().split("[;,\\s]+", -1)) {
            Optional<SamplerType> type = SamplerType.parse(name);
            if (type.isEmpty() || names.contains(type.get().wireName())) {
                return Optional.empty();
            }
            names.add(type.get().wireName());
        }
        return Optional.of(String.join(";", names));
    }

    /** Describes the valid values, as in "top_p must be …". */
    public String range() {
        return switch (this) {
            case SAMPLERS ->
                    Arrays.stream(SamplerType.values())
                            .map(SamplerType::wireName)
                            .collect(Collectors.joining(",", "some of ", ", each at most once"));
            case ENABLE_THINKING -> "true or false";
            case PENALTY_WINDOW -> "a whole number from 1 to " + format(max()) + ", or -1 for all";
            default ->
                    "a %snumber from %s to %s"
                            .formatted(isInteger() ? "whole " : "", format(min()), format(max()));
        };
    }

    public boolean isInteger() {
        return sampling == null ? this == REASONING_BUDGET : sampling.isInteger();
    }
}
