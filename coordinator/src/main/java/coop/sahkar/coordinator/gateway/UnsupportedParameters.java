package coop.sahkar.coordinator.gateway;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * Parameters that clients know and this gateway cannot honour. Each is refused by name unless its
 * value asks for nothing; to ignore it in silence would change what the caller gets. What only
 * hints at how much to think, write or keep is taken, since many clients send it unasked.
 */
final class UnsupportedParameters {
    /**
     * One parameter.
     *
     * @param name as in the request
     * @param harmless whether a value asks for nothing beyond what is done anyway
     */
    private record Parameter(String name, Predicate<JsonNode> harmless) {
        boolean isActiveIn(JsonFields fields) {
            JsonNode value = fields.get(name);
            return value != null && !harmless.test(value);
        }
    }

    /**
     * Beside OpenAI's own, what vLLM and llama-server know, by which an answer would be another.
     */
    private static final List<Parameter> BOTH =
            List.of(
                    new Parameter("best_of", UnsupportedParameters::isOne),
                    new Parameter("use_beam_search", UnsupportedParameters::isFalse),
                    new Parameter("prompt_logprobs", UnsupportedParameters::never),
                    new Parameter("truncate_prompt_tokens", UnsupportedParameters::never),
                    new Parameter("include_stop_str_in_output", UnsupportedParameters::isFalse),
                    new Parameter("post_sampling_probs", UnsupportedParameters::isFalse),
                    new Parameter("bad_words", UnsupportedParameters::isEmpty));

    /**
     * Samplers of llama-server, KoboldCpp, vLLM and text-generation-webui. Mirostat and adaptive-p
     * keep state between tokens, which a replacement tail would not have; the others are not
     * implemented.
     */
    private static final List<Parameter> SAMPLERS =
            List.of(
                    new Parameter("mirostat", UnsupportedParameters::isZero),
                    new Parameter("mirostat_mode", UnsupportedParameters::isZero),
                    new Parameter("adaptive_target", v -> v.isNumber() && v.asDouble(1) <= 0),
                    new Parameter("tfs", UnsupportedParameters::isZeroOrOne),
                    new Parameter("tfs_z", UnsupportedParameters::isZeroOrOne),
                    new Parameter("smoothing_factor", UnsupportedParameters::isZero),
                    new Parameter("epsilon_cutoff", UnsupportedParameters::isZero),
                    new Parameter("eta_cutoff", UnsupportedParameters::isZero),
                    new Parameter("skew", UnsupportedParameters::isZero),
                    new Parameter("penalty_alpha", UnsupportedParameters::isZero),
                    new Parameter("no_repeat_ngram_size", UnsupportedParameters::isZero),
                    new Parameter("encoder_repetition_penalty", UnsupportedParameters::isZeroOrOne),
                    new Parameter("guidance_scale", UnsupportedParameters::isZeroOrOne),
                    new Parameter("num_beams", UnsupportedParameters::isZeroOrOne),
                    new Parameter("banned_strings", UnsupportedParameters::isBlank),
                    new Parameter("banned_tokens", UnsupportedParameters::isBlank),
                    new Parameter("allowed_token_ids", UnsupportedParameters::isEmpty),
                    new Parameter("logits_processors", UnsupportedParameters::isEmpty));

    /** Variations of supported samplers. Presets send them routinely, so they are only reported. */
    private static final List<Parameter> SAMPLER_VARIATIONS =
            List.of(
                    new Parameter("sampler_priority", UnsupportedParameters::isBlank),
                    new Parameter("temperature_last", v -> !isFalse(v)),
                    new Parameter("rep_pen_slope", UnsupportedParameters::isZeroOrOne),
                    new Parameter("repetition_decay", UnsupportedParameters::isZero));

    /** The sampling parameters that are refused or reported unless their value is neutral. */
    static final List<String> SAMPLER_NAMES =
            Stream.concat(SAMPLERS.stream(), SAMPLER_VARIATIONS.stream())
                    .map(Parameter::name)
                    .toList();

    /** Names of those that are refused wherever a model is to go on with a text. */
    static final List<String> NAMES = BOTH.stream().map(Parameter::name).toList();

    private static final List<Parameter> CHAT =
            List.of(
                    new Parameter("functions", UnsupportedParameters::isEmpty),
                    new Parameter("function_call", oneOf("none", "auto")),
                    new Parameter("audio", UnsupportedParameters::never),
                    new Parameter("modalities", UnsupportedParameters::isTextOnly),
                    new Parameter("web_search_options", UnsupportedParameters::never));

    private static final List<Parameter> COMPLETION =
            List.of(
                    new Parameter("top_logprobs", UnsupportedParameters::isZero),
                    new Parameter("tools", UnsupportedParameters::isEmpty),
                    new Parameter("tool_choice", oneOf("none", "auto")),
                    new Parameter("functions", UnsupportedParameters::isEmpty));

    private static final List<Parameter> RESPONSES =
            List.of(
                    new Parameter("background", UnsupportedParameters::isFalse),
                    new Parameter("conversation", UnsupportedParameters::never),
                    new Parameter("prompt", UnsupportedParameters::never),
                    new Parameter("logprobs", UnsupportedParameters::isFalse),
                    new Parameter("top_logprobs", UnsupportedParameters::isZero),
                    new Parameter("n", UnsupportedParameters::isOne),
                    new Parameter("max_tokens", UnsupportedParameters::never),
                    new Parameter("max_completion_tokens", UnsupportedParameters::never),
                    new Parameter("response_format", UnsupportedParameters::never),
                    new Parameter("functions", UnsupportedParameters::isEmpty),
                    new Parameter("truncation", oneOf("auto", "disabled")));

    /** What is taken and changes nothing, if it is of the right type. */
    private static final List<Parameter> HINTS =
            List.of(
                    new Parameter("reasoning_effort", JsonNode::isString),
                    new Parameter("verbosity", JsonNode::isString),
                    new Parameter("service_tier", JsonNode::isString),
                    new Parameter("store", JsonNode::isBoolean));

    private static final List<Parameter> RESPONSES_HINTS =
            List.of(
                    new Parameter("include", UnsupportedParameters::asksForNoChances),
                    new Parameter("reasoning", JsonNode::isObject),
                    new Parameter("service_tier", JsonNode::isString));

    private UnsupportedParameters() {}

    /**
     * The same for {@code /v1/responses}.
     *
     * @return names of what is taken and changes nothing
     * @throws InvalidRequestException naming the parameter
     */
    static List<String> checkResponses(JsonFields fields) {
        refuse(fields, RESPONSES);
        return taken(fields, RESPONSES_HINTS);
    }

    /**
     * Refuses what cannot be honoured.
     *
     * @return names of what is taken and changes nothing
     * @throws InvalidRequestException naming the parameter
     */
    static List<String> check(JsonFields fields, boolean chat) {
        refuse(fields, BOTH);
        refuse(fields, chat ? CHAT : COMPLETION);
        refuseSamplers(fields, "");
        List<String> adjusted = taken(fields, HINTS);
        for (Parameter variation : SAMPLER_VARIATIONS) {
            if (variation.isActiveIn(fields)) {
                adjusted.add(variation.name());
            }
        }
        return adjusted;
    }

    /**
     * Refuses unsupported samplers that are turned on.
     *
     * @param prefix the path of {@code fields} in the request, for the error message
     */
    static void refuseSamplers(JsonFields fields, String prefix) {
        refuse(fields, SAMPLERS, prefix);
    }

    private static List<String> taken(JsonFields fields, List<Parameter> hints) {
        refuse(fields, hints);
        List<String> taken = new ArrayList<>();
        for (Parameter hint : hints) {
            if (fields.has(hint.name())) {
                taken.add(hint.name());
            }
        }
        return taken;
    }

    private static void refuse(JsonFields fields, List<Parameter> parameters) {
        refuse(fields, parameters, "");
    }

    private static void refuse(JsonFields fields, List<Parameter> parameters, String prefix) {
        for (Parameter parameter : parameters) {
            if (parameter.isActiveIn(fields)) {
                String name = prefix + parameter.name();
                throw new InvalidRequestException(
                        name, name + " is not supported with this value; leave it out.");
            }
        }
    }

    private static Predicate<JsonNode> oneOf(String... values) {
        List<String> harmless = List.of(values);
        return v -> v.isString() && harmless.contains(v.stringValue());
    }

    /** What else can be included is never there, but chances would be missed. */
    private static boolean asksForNoChances(JsonNode include) {
        return include.isArray()
                && include.values().stream()
                        .noneMatch(one -> one.asString("").equals("message.output_text.logprobs"));
    }

    private static boolean never(JsonNode value) {
        return value.isNull();
    }

    private static boolean isFalse(JsonNode value) {
        return value.isBoolean() && !value.booleanValue();
    }

    private static boolean isEmpty(JsonNode value) {
        return value.isContainer() && value.isEmpty();
    }

    private static boolean isZero(JsonNode value) {
        return value.isNumber() && value.doubleValue() == 0;
    }

    private static boolean isZeroOrOne(JsonNode value) {
        return isZero(value) || (value.isNumber() && value.asDouble(0) == 1);
    }

    private static boolean isBlank(JsonNode value) {
        return isEmpty(value) || (value.isString() && value.stringValue().isBlank());
    }

    private static boolean isOne(JsonNode value) {
        return value.isIntegralNumber() && value.canConvertToInt() && value.intValue() == 1;
    }

    private static boolean isTextOnly(JsonNode modalities) {
        return modalities.isArray()
                && modalities.size() == 1
                && modalities.get(0).isString()
                && modalities.get(0).stringValue().equals("text");
    }
}
