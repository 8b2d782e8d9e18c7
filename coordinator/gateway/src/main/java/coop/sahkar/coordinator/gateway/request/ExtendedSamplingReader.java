package coop.sahkar.coordinator.gateway.request;

import static coop.sahkar.coordinator.gateway.request.SamplingReader.number;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * Reads top-n-sigma, top-a, DRY, XTC, dynamic temperature and {@code min_keep}, with llama-server's
 * defaults. A sampler that is off sets no field, so older workers can serve a request that sends
 * only neutral values.
 */
final class ExtendedSamplingReader {
    static final List<String> TOP_N_SIGMA = List.of("top_n_sigma", "nsigma", "top_nsigma");
    private static final List<String> DRY_WINDOW = List.of("dry_penalty_last_n", "dry_range");
    private static final List<String> MIN_TEMPERATURE = List.of("dynatemp_low", "dynatemp_min");
    private static final List<String> MAX_TEMPERATURE = List.of("dynatemp_high", "dynatemp_max");
    private static final List<String> EXPONENT = List.of("dynatemp_exponent", "dynatemp_exp");
    private static final String BREAKERS = "dry_sequence_breakers";

    static final List<String> NAMES =
            Stream.of(
                            List.of("top_a", "min_keep", "xtc_probability", "xtc_threshold"),
                            List.of("dry_multiplier", "dry_base", "dry_allowed_length", BREAKERS),
                            List.of("dynatemp_range", "dynamic_temperature"),
                            TOP_N_SIGMA,
                            DRY_WINDOW,
                            MIN_TEMPERATURE,
                            MAX_TEMPERATURE,
                            EXPONENT)
                    .flatMap(List::stream)
                    .toList();

    private static final float DEFAULT_DRY_BASE = 1.75f;
    private static final int DEFAULT_DRY_ALLOWED_LENGTH = 2;
    private static final List<String> DEFAULT_BREAKERS = List.of("\n", ":", "\"", "*");
    static final float DEFAULT_XTC_THRESHOLD = 0.1f;

    /** No two tokens can exceed this probability, so a higher threshold turns XTC off. */
    private static final float MAX_XTC_THRESHOLD = 0.5f;

    private ExtendedSamplingReader() {}

    /**
     * @param adjusted receives the names of parameters that are set but have no effect
     */
    static void read(JsonFields fields, SamplingMessage.Builder sampling, List<String> adjusted) {
        ExtendedSamplingMessage.Builder extended = sampling.getExtendedBuilder();
        extended.setTopNSigma(Math.max(0, number(fields, fields.firstPresent(TOP_N_SIGMA), 0)));
        extended.setTopA(number(fields, "top_a", 0));
        long minKeep = fields.integer("min_keep", 0, RequestRules.MAX_TOP_K).orElse(0);
        extended.setMinKeep(minKeep > 1 ? (int) minKeep : 0);
        readDry(fields, extended, adjusted);
        readXtc(fields, extended, adjusted);
        readDynamicTemperature(fields, sampling);
    }

    private static void readDry(
            JsonFields fields, ExtendedSamplingMessage.Builder extended, List<String> adjusted) {
        float multiplier = number(fields, "dry_multiplier", 0);
        if (multiplier == 0) {
            return;
        }
        String windowName = fields.firstPresent(DRY_WINDOW);
        long window = fields.integer(windowName, -1, Integer.MAX_VALUE).orElse(-1);
        if (window == 0 && windowName.equals("dry_penalty_last_n")) { // off, as in llama.cpp
            adjusted.add("dry_multiplier");
            return;
        }
        float base = number(fields, "dry_base", DEFAULT_DRY_BASE);
        long allowed =
                fields.integer("dry_allowed_length", 0, Limits.MAX_DRY_REPEAT_TOKENS)
                        .orElse(DEFAULT_DRY_ALLOWED_LENGTH);
        extended.setDryMultiplier(multiplier)
                .setDryBase(base < 1 ? DEFAULT_DRY_BASE : base)
                .setDryAllowedLength((int) allowed)
                .setDryPenaltyLastN(Math.clamp(window, 0, Limits.MAX_POSITIONS));
        breakers(fields)
                .filter(text -> !text.isEmpty())
                .distinct()
                .forEach(extended::addDrySequenceBreakers);
    }

    private static Stream<String> breakers(JsonFields fields) {
        JsonNode given = fields.get(BREAKERS);
        if (given == null) {
            return DEFAULT_BREAKERS.stream();
        }
        if (given.isArray()) {
            return given.valueStream().map(element -> JsonFields.text(element, BREAKERS));
        }
        if (!given.isString()) {
            throw new InvalidRequestException(BREAKERS, BREAKERS + " must be an array of strings.");
        }
        // SillyTavern sends a JSON array as a string, and text-generation-webui omits the brackets.
        String text = JsonFields.text(given, BREAKERS);
        String array = text.strip().startsWith("[") ? text : "[" + text + "]";
        try {
            byte[] json = ("{\"list\":" + array + "}").getBytes(StandardCharsets.UTF_8);
            return Json.object(json)
                    .path("list")
                    .valueStream()
                    .map(element -> JsonFields.text(element, BREAKERS));
        } catch (InvalidRequestException _) {
            return Arrays.stream(text.split(","));
        }
    }

    private static void readXtc(
            JsonFields fields, ExtendedSamplingMessage.Builder extended, List<String> adjusted) {
        float probability = number(fields, "xtc_probability", 0);
        float threshold = number(fields, "xtc_threshold", DEFAULT_XTC_THRESHOLD);
        if (probability == 0) {
            if (!fields.has("xtc_probability") && fields.has("xtc_threshold")) {
                extended.setXtcThreshold(threshold); // for the model's default probability
            }
            return;
        }
        if (threshold > MAX_XTC_THRESHOLD && threshold <= 1) {
            adjusted.add("xtc_probability");
        } else {
            extended.setXtcProbability(probability).setXtcThreshold(threshold);
        }
    }

    /** Clears both XTC fields if either turns it off. */
    static void clearInactiveXtc(ExtendedSamplingMessage.Builder extended) {
        float threshold = extended.getXtcThreshold();
        if (extended.getXtcProbability() == 0
                || (threshold > MAX_XTC_THRESHOLD && threshold <= 1)) {
            extended.clearXtcProbability().clearXtcThreshold();
        }
    }

    /** Either a range around the temperature, or two bounds that replace the temperature. */
    private static void readDynamicTemperature(
            JsonFields fields, SamplingMessage.Builder sampling) {
        if (!fields.flag("dynamic_temperature", true)) {
            return;
        }
        float range = number(fields, "dynatemp_range", 0);
        String maxName = fields.firstPresent(MAX_TEMPERATURE);
        float max = number(fields, maxName, 0);
        String minName = fields.firstPresent(MIN_TEMPERATURE);
        float min = number(fields, minName, 0);
        if (range <= 0 && max != 0 && max != min) {
            if (min < 0 || min > max) {
                throw new InvalidRequestException(
                        minName, "%s must be from 0 to %s.".formatted(minName, maxName));
            }
            sampling.setTemperature((min + max) / 2);
            range = (max - min) / 2;
        }
        if (range > 0) {
            sampling.getExtendedBuilder()
                    .setDynatempRange(range)
                    .setDynatempExponent(number(fields, fields.firstPresent(EXPONENT), 1));
        }
    }
}
