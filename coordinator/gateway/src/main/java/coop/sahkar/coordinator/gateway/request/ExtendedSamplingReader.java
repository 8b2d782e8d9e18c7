package coop.sahkar.coordinator.gateway.request;

import static coop.sahkar.coordinator.gateway.request.SamplingReader.value;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * Reads the samplers whose parameters depend on each other: DRY, XTC and the dynamic temperature. A
 * sampler that is off sets no field.
 */
final class ExtendedSamplingReader {
    private static final List<String> MIN_TEMPERATURE = List.of("dynatemp_low", "dynatemp_min");
    private static final List<String> MAX_TEMPERATURE = List.of("dynatemp_high", "dynatemp_max");
    private static final Set<SamplerType> SAMPLERS =
            Set.of(SamplerType.DRY, SamplerType.XTC, SamplerType.TEMPERATURE);

    private static final String BREAKERS = "dry_sequence_breakers";

    /** The names that it reads besides those of the table. */
    static final List<String> NAMES =
            Stream.of(List.of(BREAKERS, "dynamic_temperature"), MIN_TEMPERATURE, MAX_TEMPERATURE)
                    .flatMap(List::stream)
                    .toList();

    private static final List<String> DEFAULT_BREAKERS = List.of("\n", ":", "\"", "*");

    /** No two tokens can exceed this probability, so a higher threshold turns XTC off. */
    private static final float MAX_XTC_THRESHOLD = 0.5f;

    private ExtendedSamplingReader() {}

    static boolean reads(Parameter parameter) {
        return parameter != Parameter.TEMPERATURE
                && parameter.sampler().filter(SAMPLERS::contains).isPresent();
    }

    /**
     * @param adjusted receives the names of parameters that are set but have no effect
     */
    static void read(JsonFields fields, SamplingMessage.Builder sampling, List<String> adjusted) {
        ExtendedSamplingMessage.Builder extended = sampling.getExtendedBuilder();
        readDry(fields, extended, adjusted);
        readXtc(fields, extended, adjusted);
        readDynamicTemperature(fields, sampling);
    }

    private static void readDry(
            JsonFields fields, ExtendedSamplingMessage.Builder extended, List<String> adjusted) {
        float multiplier = value(fields, Parameter.DRY_MULTIPLIER);
        if (multiplier == 0) {
            return;
        }
        String windowName = fields.firstPresent(Parameter.DRY_PENALTY_LAST_N.names());
        long window = fields.integer(windowName, -1, Integer.MAX_VALUE).orElse(-1);
        if (window == 0 && windowName.equals("dry_penalty_last_n")) { // off, as in llama.cpp
            adjusted.add("dry_multiplier");
            return;
        }
        float base = value(fields, Parameter.DRY_BASE);

        extended.setDryMultiplier(multiplier)
                .setDryBase(base < 1 ? Parameter.DRY_BASE.defaultValue() : base)
                .setDryAllowedLength((int) value(fields, Parameter.DRY_ALLOWED_LENGTH))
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
        float probability = value(fields, Parameter.XTC_PROBABILITY);
        float threshold = value(fields, Parameter.XTC_THRESHOLD);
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
        float range = value(fields, Parameter.DYNATEMP_RANGE);
        String maxName = fields.firstPresent(MAX_TEMPERATURE);
        float max = (float) fields.number(maxName).orElse(0);
        String minName = fields.firstPresent(MIN_TEMPERATURE);
        float min = (float) fields.number(minName).orElse(0);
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
                    .setDynatempExponent(value(fields, Parameter.DYNATEMP_EXPONENT));
        }
    }
}
