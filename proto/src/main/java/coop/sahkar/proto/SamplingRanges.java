package coop.sahkar.proto;

import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TextBias;
import java.math.BigDecimal;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/** Checks the samplers' parameters, for the gateway and for workers. */
@Internal
public final class SamplingRanges {
    private SamplingRanges() {}

    /** Returns the first parameter that is out of range, if any. */
    public static Optional<Problem> check(SamplingMessage sampling) {
        ExtendedSamplingMessage extended = sampling.getExtended();
        return Arrays.stream(Parameter.values())
                .flatMap(parameter -> check(parameter, sampling).stream())
                .findFirst()
                .or(() ->
                        checkTexts(
                                "dry_sequence_breakers",
                                extended.getDrySequenceBreakersList(),
                                Limits.MAX_DRY_BREAKERS))
                .or(() -> checkOrder(extended.getSamplersList()))
                .or(() -> checkTextBias(sampling.getTextBiasList()));
    }

    private static Optional<Problem> check(Parameter parameter, SamplingMessage sampling) {
        float value = parameter.get(sampling);
        boolean unused =
                value == 0 && parameter.sampler().filter(type -> type.isOn(sampling)).isEmpty();
        return unused
                ? Optional.empty()
                : range(parameter.wireName(), value, parameter.min(), parameter.max());
    }

    public static Optional<Problem> checkTextBias(List<TextBias> biases) {
        List<String> texts = biases.stream().map(TextBias::getText).toList();
        return checkTexts("logit_bias", texts, Limits.MAX_LOGIT_BIAS)
                .or(() ->
                        biases.stream()
                                .flatMap(bias ->
                                        range(
                                                "logit_bias",
                                                bias.getBias(),
                                                LogitBias.BAN,
                                                LogitBias.MAX)
                                                .stream())
                                .findFirst());
    }

    private static Optional<Problem> checkTexts(String field, List<String> texts, int maxCount) {
        int maxChars = Limits.MAX_SAMPLER_TEXT_CHARS;
        boolean valid =
                texts.size() <= maxCount
                        && texts.stream().allMatch(t -> !t.isEmpty() && t.length() <= maxChars);
        return valid
                ? Optional.empty()
                : problem(
                        field,
                        "may have at most %s strings of 1 to %s characters"
                                .formatted(maxCount, maxChars));
    }

    private static Optional<Problem> checkOrder(List<String> names) {
        long known =
                names.stream().flatMap(name -> SamplerType.named(name).stream()).distinct().count();
        return known == names.size()
                ? Optional.empty()
                : problem("samplers", "must name known samplers, each at most once");
    }

    /** Returns a problem unless the value is in the range, which NaN never is. */
    public static Optional<Problem> range(String field, float value, float min, float max) {
        return value >= min && value <= max
                ? Optional.empty()
                : problem(
                        field,
                        "must be a number from %s to %s".formatted(format(min), format(max)));
    }

    /** Returns the shortest decimal form of a value, without an exponent. */
    public static String format(float value) {
        return new BigDecimal(Float.toString(value)).stripTrailingZeros().toPlainString();
    }

    private static Optional<Problem> problem(String field, String rule) {
        return Optional.of(Problem.inField(field, field + " " + rule + "."));
    }
}
