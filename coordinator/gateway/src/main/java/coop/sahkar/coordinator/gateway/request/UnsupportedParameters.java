package coop.sahkar.coordinator.gateway.request;

import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.CHAT;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.COMPLETIONS;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.EMBEDDINGS;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.INFILL;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.LLAMA_COMPLETION;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.MESSAGES;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.OLLAMA;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.RERANK;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.RESPONSES;
import static coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint.TOKENIZE;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.BooleanNode;

/**
 * Well-known request parameters that the gateway does not apply. Unless its value is neutral, each
 * is rejected by name if ignoring it would change the meaning of the response, and reported as
 * adjusted otherwise. A parameter that cannot change a response, such as {@code id_slot}, has no
 * row.
 */
public final class UnsupportedParameters {
    /** The endpoints whose parameters differ. */
    public enum Endpoint {
        CHAT,
        COMPLETIONS,
        LLAMA_COMPLETION,
        INFILL,
        RESPONSES,
        MESSAGES,
        OLLAMA,
        EMBEDDINGS,
        RERANK,
        TOKENIZE
    }

    /**
     * Parameters that are treated alike.
     *
     * @param isNeutral tests whether a value leaves the behavior unchanged; null always does
     * @param paths their names; {@code a.b} is a field of the object {@code a}, or of any object in
     *     the array {@code a}
     */
    private record Row(
            Set<Endpoint> endpoints, Predicate<JsonNode> isNeutral, List<String> paths) {}

    private static final Set<Endpoint> RAW_PROMPT = Set.of(COMPLETIONS, LLAMA_COMPLETION, INFILL);
    private static final Set<Endpoint> CHATS = Set.of(CHAT, RESPONSES, MESSAGES, OLLAMA);
    private static final Set<Endpoint> GENERATION =
            with(CHATS, COMPLETIONS, LLAMA_COMPLETION, INFILL);
    private static final Set<Endpoint> TEMPLATED = with(CHATS, TOKENIZE);
    private static final Set<Endpoint> ONE_CHOICE = Set.of(RESPONSES, MESSAGES, OLLAMA);
    private static final Set<Endpoint> POOLING = Set.of(EMBEDDINGS, RERANK);
    private static final Set<Endpoint> INFERENCE = with(GENERATION, EMBEDDINGS, RERANK);

    private static final Predicate<JsonNode> NEVER = UnsupportedParameters::never;
    private static final Predicate<JsonNode> TRUE = BooleanNode.TRUE::equals;
    private static final Predicate<JsonNode> OFF = UnsupportedParameters::isOff;
    private static final Predicate<JsonNode> OFF_OR_ONE = OFF.or(number(1));
    private static final Predicate<JsonNode> NOT_POSITIVE = UnsupportedParameters::isNotPositive;

    private static final List<Row> REJECTED =
            List.of(
                    // Mirostat and adaptive-p keep state that a replacement tail would not have.
                    row(GENERATION, OFF, "mirostat mirostat_mode"),
                    row(GENERATION, NOT_POSITIVE, "adaptive_target"),
                    // Other samplers of llama-server, KoboldCpp, vLLM and text-generation-webui.
                    row(GENERATION, OFF, "smoothing_factor epsilon_cutoff eta_cutoff skew"),
                    row(GENERATION, OFF, "penalty_alpha no_repeat_ngram_size use_beam_search"),
                    row(GENERATION, OFF, "bad_words banned_strings banned_tokens"),
                    row(GENERATION, OFF, "allowed_token_ids logits_processors watermarking"),
                    row(GENERATION, OFF_OR_ONE, "tfs tfs_z encoder_repetition_penalty"),
                    row(GENERATION, OFF_OR_ONE, "guidance_scale num_beams"),
                    row(GENERATION, OFF_OR_ONE, "best_of"),
                    row(GENERATION, OFF, "grammar_lazy grammar_triggers structural_tag vllm_xargs"),
                    // Stop conditions.
                    row(GENERATION, OFF, "include_stop_str_in_output"),
                    row(GENERATION, OFF, "repetition_detection.max_pattern_size"),
                    row(with(CHATS, COMPLETIONS, LLAMA_COMPLETION), OFF, "n_indent"),
                    // The model and its input.
                    row(INFERENCE, UnsupportedParameters::hasNoAdapter, "lora"),
                    row(GENERATION, NEVER, "truncate_prompt_tokens"),
                    row(GENERATION, OFF, "prompt_embeds image_data"),
                    row(with(TEMPLATED, RERANK), OFF, "chat_template"),
                    row(TEMPLATED, OFF, "documents chat_template_kwargs.documents"),
                    row(TEMPLATED, OFF, "chat_template_kwargs.tools"),
                    // Output that the caller would miss.
                    row(RAW_PROMPT, TRUE, "skip_special_tokens"),
                    row(RAW_PROMPT, OFF, "preserved_tokens"),
                    row(GENERATION, NEVER, "prompt_logprobs"),
                    row(GENERATION, OFF, "post_sampling_probs logprob_token_ids"),
                    row(GENERATION, OFF, "return_token_ids return_tokens_as_token_ids"),
                    row(with(CHATS, LLAMA_COMPLETION, INFILL), OFF, "echo"),
                    row(ONE_CHOICE, OFF_OR_ONE, "n n_cmpl"),
                    row(ONE_CHOICE, OFF, "n_probs"),
                    row(Set.of(RESPONSES, MESSAGES), OFF, "logprobs top_logprobs"),
                    // OpenAI and Anthropic.
                    row(GENERATION, OFF, "functions"),
                    row(GENERATION, JsonNode::isString, "reasoning_effort verbosity service_tier"),
                    row(GENERATION, JsonNode::isBoolean, "store"),
                    row(Set.of(CHAT), oneOf("none", "auto"), "function_call"),
                    row(Set.of(CHAT), NEVER, "audio web_search_options"),
                    row(Set.of(CHAT), UnsupportedParameters::isTextOnly, "modalities"),
                    row(RAW_PROMPT, OFF, "top_logprobs tools"),
                    row(RAW_PROMPT, oneOf("none", "auto"), "tool_choice"),
                    row(Set.of(RESPONSES), OFF, "background previous_input_messages"),
                    row(Set.of(RESPONSES), NEVER, "conversation prompt response_format"),
                    row(Set.of(RESPONSES), OFF, "max_tokens max_completion_tokens"),
                    row(Set.of(RESPONSES), oneOf("auto", "disabled"), "truncation"),
                    row(Set.of(RESPONSES), UnsupportedParameters::omitsLogprobs, "include"),
                    row(Set.of(RESPONSES), JsonNode::isObject, "reasoning"),
                    row(Set.of(MESSAGES), OFF, "mcp_servers container"),
                    row(Set.of(MESSAGES), oneOf("global"), "inference_geo"),
                    // Embeddings and reranking.
                    row(POOLING, TRUE, "add_special_tokens use_activation normalize"),
                    row(POOLING, oneOf("right"), "truncation_side"),
                    row(POOLING, oneOf("do_not_pad"), "padding"),
                    row(Set.of(EMBEDDINGS), number(2), "embd_normalize"),
                    row(Set.of(EMBEDDINGS), oneOf("float32"), "embed_dtype"),
                    row(Set.of(EMBEDDINGS), oneOf("native", "little"), "endianness"),
                    row(Set.of(EMBEDDINGS), OFF, "messages"),
                    row(
                            Set.of(RERANK),
                            OFF,
                            "max_tokens_per_query chat_template_kwargs raw_scores"),
                    row(Set.of(RERANK), OFF, "documents.image documents.video"));

    /** Hints, diagnostics, and variations that clients and presets send routinely. */
    private static final List<Row> REPORTED =
            List.of(
                    row(
                            Set.of(RESPONSES),
                            v -> v.valueStream().allMatch(oneOf("reasoning.encrypted_content")),
                            "include"),
                    row(
                            Set.of(RESPONSES),
                            v -> Set.of("max_tokens", "exclude").containsAll(v.propertyNames()),
                            "reasoning"),
                    row(Set.of(RESPONSES), NEVER, "text.verbosity"),
                    row(GENERATION, NEVER, "reasoning_effort verbosity"),
                    row(
                            INFERENCE,
                            oneOf("flex", "auto", "default", "standard_only"),
                            "service_tier"),
                    row(Set.of(CHAT, COMPLETIONS), NEVER, "store"),
                    row(Set.of(MESSAGES), NEVER, "context_management speed"),
                    // Sampling and stopping. llama.cpp's editor plugins always send n_indent.
                    row(GENERATION, OFF, "sampler_priority repetition_decay"),
                    row(GENERATION, TRUE, "temperature_last"),
                    row(GENERATION, OFF_OR_ONE, "rep_pen_slope"),
                    row(GENERATION, NOT_POSITIVE, "t_max_predict_ms"),
                    row(Set.of(INFILL), OFF, "n_indent"),
                    // The prompt.
                    row(GENERATION, OFF, "n_keep n_discard num_keep"),
                    row(Set.of(CHAT), OFF, "system images"),
                    row(Set.of(INFILL), TRUE, "add_special_tokens add_bos_token"),
                    row(CHATS, OFF, "add_special_tokens"),
                    row(TEMPLATED, OFF, "mm_processor_kwargs media_io_kwargs"),
                    row(TEMPLATED, OFF, "messages.tools tools.defer_loading"),
                    row(TEMPLATED, TRUE, "chat_template_kwargs.add_generation_prompt"),
                    row(Set.of(EMBEDDINGS), OFF, "input_type"),
                    // The form of the output.
                    row(CHATS, TRUE, "skip_special_tokens"),
                    row(CHATS, OFF, "preserved_tokens"),
                    row(GENERATION, OFF, "guided_whitespace_pattern"),
                    row(GENERATION, OFF, "structured_outputs.whitespace_pattern"),
                    row(GENERATION, OFF, "structured_outputs.disable_any_whitespace"),
                    row(CHATS, oneOf("auto", "deepseek"), "reasoning_format"),
                    // Diagnostics.
                    row(GENERATION, OFF, "verbose timings_per_token return_prompt_text"),
                    row(GENERATION, OFF, "return_token_offsets return_weight_versions"),
                    row(GENERATION, OFF, "stream_options.continuous_usage_stats"),
                    row(Set.of(RESPONSES), OFF, "enable_response_messages"),
                    row(ONE_CHOICE, OFF, "return_progress"),
                    // Scheduling and caching.
                    row(INFERENCE, OFF, "priority"),
                    row(GENERATION, OFF, "kv_transfer_params ec_transfer_params"));

    private UnsupportedParameters() {}

    /**
     * Checks a request as the client sent it, before a translation can drop fields.
     *
     * @return the names of the parameters that are accepted but not applied
     * @throws InvalidRequestException naming a rejected parameter
     */
    public static List<String> check(JsonFields fields, Endpoint endpoint) {
        return check(fields, endpoint, "");
    }

    /**
     * Checks an object of parameters within a request.
     *
     * @param prefix the path of {@code fields} in the request, for the error message
     */
    public static List<String> check(JsonFields fields, Endpoint endpoint, String prefix) {
        List<String> rejected = findActive(REJECTED, fields, endpoint);
        if (!rejected.isEmpty()) {
            String name = prefix + rejected.getFirst();
            throw new InvalidRequestException(
                    name, name + " is not supported with this value; leave it out.");
        }
        return findActive(REPORTED, fields, endpoint);
    }

    private static List<String> findActive(List<Row> rows, JsonFields fields, Endpoint endpoint) {
        List<String> active = new ArrayList<>();
        for (Row row : rows) {
            if (row.endpoints().contains(endpoint)) {
                row.paths().stream()
                        .filter(path -> !values(fields.object(), path).allMatch(row.isNeutral()))
                        .forEach(active::add);
            }
        }
        return active;
    }

    /** Returns the values at a path, without nulls. */
    private static Stream<JsonNode> values(JsonNode object, String path) {
        int dot = path.indexOf('.');
        if (dot < 0) {
            return object.hasNonNull(path) ? Stream.of(object.get(path)) : Stream.empty();
        }
        JsonNode parent = object.path(path.substring(0, dot));
        return (parent.isArray() ? parent.valueStream() : Stream.of(parent))
                .flatMap(child -> values(child, path.substring(dot + 1)));
    }

    private static Row row(Set<Endpoint> endpoints, Predicate<JsonNode> isNeutral, String paths) {
        return new Row(endpoints, isNeutral, List.of(paths.split(" ", -1)));
    }

    private static Set<Endpoint> with(Set<Endpoint> endpoints, Endpoint... more) {
        Set<Endpoint> all = EnumSet.copyOf(endpoints);
        all.addAll(List.of(more));
        return all;
    }

    private static Predicate<JsonNode> oneOf(String... values) {
        List<String> neutralValues = List.of(values);
        return v -> v.isString() && neutralValues.contains(v.stringValue());
    }

    private static Predicate<JsonNode> number(int neutral) {
        return v -> v.isNumber() && v.asDouble(Double.NaN) == neutral;
    }

    private static boolean never(JsonNode unused) {
        return false;
    }

    private static boolean isNotPositive(JsonNode value) {
        return value.isNumber() && value.asDouble(1) <= 0;
    }

    /** True for false, zero, a blank string, and an empty array or object. */
    private static boolean isOff(JsonNode value) {
        return (value.isBoolean() && !value.booleanValue())
                || number(0).test(value)
                || (value.isString() && value.stringValue().isBlank())
                || (value.isContainer() && value.isEmpty());
    }

    /** llama-server disables an adapter whose scale is 0 or missing. */
    private static boolean hasNoAdapter(JsonNode lora) {
        return lora.isArray()
                && lora.valueStream()
                        .allMatch(item -> item.isObject() && values(item, "scale").allMatch(OFF));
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

    private static boolean isTextOnly(JsonNode modalities) {
        return modalities.isArray()
                && modalities.size() == 1
                && modalities.get(0).isString()
                && modalities.get(0).stringValue().equals("text");
    }
}
