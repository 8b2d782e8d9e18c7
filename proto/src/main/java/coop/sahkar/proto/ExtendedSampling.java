package coop.sahkar.proto;

import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TextBias;
import java.util.List;
import java.util.Optional;

/**
 * The ranges of the sampling parameters in {@link ExtendedSamplingMessage}, and of the text bias.
 */
@Internal
public final class ExtendedSampling {
    private static final int MAX_FACTOR = 100;
    private static final int MAX_TEMPERATURE_RANGE = 5;
    private static final int MAX_MIN_KEEP = 1 << 24;

    private ExtendedSampling() {}

    /** The first extended parameter that is out of range, if any. */
    public static Optional<Problem> check(SamplingMessage sampling) {
        return check(sampling.getExtended()).or(() -> checkTextBias(sampling.getTextBiasList()));
    }

    /** The same without the text bias, which only reaches the head. */
    public static Optional<Problem> check(ExtendedSamplingMessage e) {
        int minBase = e.getDryMultiplier() == 0 ? 0 : 1;
        return range("top_n_sigma", e.getTopNSigma(), 0, MAX_FACTOR)
                .or(() -> range("top_a", e.getTopA(), 0, 1))
                .or(() -> range("dry_multiplier", e.getDryMultiplier(), 0, MAX_FACTOR))
                .or(() -> range("dry_base", e.getDryBase(), minBase, MAX_FACTOR))
                .or(() ->
                        range(
                                "dry_allowed_length",
                                e.getDryAllowedLength(),
                                0,
                                Limits.MAX_DRY_REPEAT_TOKENS))
                .or(() ->
                        range(
                                "dry_penalty_last_n",
                                e.getDryPenaltyLastN(),
                                0,
                                Limits.MAX_POSITIONS))
                .or(() ->
                        checkTexts(
                                "dry_sequence_breakers",
                                e.getDrySequenceBreakersList(),
                                Limits.MAX_DRY_BREAKERS))
                .or(() -> range("xtc_probability", e.getXtcProbability(), 0, 1))
                .or(() -> range("xtc_threshold", e.getXtcThreshold(), 0, 1))
                .or(() -> range("dynatemp_range", e.getDynatempRange(), 0, MAX_TEMPERATURE_RANGE))
                .or(() -> range("dynatemp_exponent", e.getDynatempExponent(), 0, MAX_FACTOR))
                .or(() -> range("min_keep", e.getMinKeep(), 0, MAX_MIN_KEEP))
                .or(() -> checkOrder(e.getSamplersList()));
    }

    private static Optional<Problem> checkTextBias(List<TextBias> biases) {
        int max = (int) LogitBias.MAX;
        List<String> texts = biases.stream().map(TextBias::getText).toList();
        return checkTexts("logit_bias", texts, Limits.MAX_LOGIT_BIAS)
                .or(() ->
                        biases.stream()
                                .flatMap(bias ->
                                        range("logit_bias", bias.getBias(), -max, max).stream())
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

    private static Optional<Problem> range(String field, double value, int min, int max) {
        return value >= min && value <= max
                ? Optional.empty()
                : problem(field, "must be a number from %s to %s".formatted(min, max));
    }

    private static Optional<Problem> problem(String field, String rule) {
        return Optional.of(Problem.inField(field, field + " " + rule + "."));
    }
}
