package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * Well-known request parameters that the gateway does not support. Each is rejected by name unless
 * its value is neutral, because ignoring it would silently change the result. Mere hints about
 * reasoning effort, verbosity or storage are accepted, since many clients send them by default.
 */
public final class UnsupportedParameters {
    /**
     * One parameter.
     *
     * @param name its name in the request
     * @param isNeutral tests whether a value leaves the behavior unchanged
     */
    private record Parameter(String name, Predicate<JsonNode> isNeutral) {
        boolean isActiveIn(JsonFields fields) {
            JsonNode value = fields.get(name);
            return value != null && !isNeutral.test(value);
        }
    }

    /** OpenAI, vLLM and llama-server parameters that would change the output of either endpoint. */
    private static final List<Parameter> COMMON =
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

    /** The parameters rejected by both chat and text completions. */
    public static final List<String> NAMES = COMMON.stream().map(Parameter::name).toList();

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

    /** Parameters that are accepted and ignored if they have the right type. */
    private static final List<Parameter> IGNORED =
            List.of(
                    new Parameter("reasoning_effort", JsonNode::isString),
                    new Parameter("verbosity", JsonNode::isString),
                    new Parameter("service_tier", JsonNode::isString),
                    new Parameter("store", JsonNode::isBoolean));

    private static final List<Parameter> RESPONSES_IGNORED =
            List.of(
                    new Parameter("include", UnsupportedParameters::omitsLogprobs),
                    new Parameter("reasoning", JsonNode::isObject),
                    new Parameter("service_tier", JsonNode::isString));

    private UnsupportedParameters() {}

    /**
     * Rejects the unsupported parameters of {@code /v1/responses}.
     *
     * @return the names of the parameters that are accepted but ignored
     * @throws InvalidRequestException naming the parameter
     */
    public static List<String> checkResponses(JsonFields fields) {
        reject(fields, RESPONSES);
        return collectIgnored(fields, RESPONSES_IGNORED);
    }

    /**
     * Rejects the unsupported parameters of a chat or text completion.
     *
     * @return the names of the parameters that are accepted but ignored
     * @throws InvalidRequestException naming the parameter
     */
    static List<String> check(JsonFields fields, boolean chat) {
        reject(fields, COMMON);
        reject(fields, chat ? CHAT : COMPLETION);
        rejectSamplers(fields, "");
        List<String> adjusted = collectIgnored(fields, IGNORED);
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
    public static void rejectSamplers(JsonFields fields, String prefix) {
        reject(fields, SAMPLERS, prefix);
    }

    private static List<String> collectIgnored(JsonFields fields, List<Parameter> ignorable) {
        reject(fields, ignorable);
        List<String> ignored = new ArrayList<>();
        for (Parameter parameter : ignorable) {
            if (fields.has(parameter.name())) {
                ignored.add(parameter.name());
            }
        }
        return ignored;
    }

    private static void reject(JsonFields fields, List<Parameter> parameters) {
        reject(fields, parameters, "");
    }

    private static void reject(JsonFields fields, List<Parameter> parameters, String prefix) {
        for (Parameter parameter : parameters) {
            if (parameter.isActiveIn(fields)) {
                String name = prefix + parameter.name();
                throw new InvalidRequestException(
                        name, name + " is not supported with this value; leave it out.");
            }
        }
    }

    private static Predicate<JsonNode> oneOf(String... values) {
        List<String> neutralValues = List.of(values);
        return v -> v.isString() && neutralValues.contains(v.stringValue());
    }

    /**
     * Other {@code include} values name data that never exists here, but logprobs would be missed.
     */
    private static boolean omitsLogprobs(JsonNode include) {
        return include.isArray()
                && include.values().stream()
                        .noneMatch(
                                item -> item.asString("").equals("message.output_text.logprobs"));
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
