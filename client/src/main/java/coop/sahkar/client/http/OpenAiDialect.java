package coop.sahkar.client.http;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.ToolChoice;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Call;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Encodes requests for OpenAI-compatible chat completions and completions APIs.
 *
 * @param service the provider's name in the client
 * @param key the API key; empty to send none
 * @param maxTokensField {@code max_tokens}, or the provider's name for that field
 * @param reasoningBudgetField the provider's field for a reasoning budget, or {@code OBJECT.MEMBER}
 * @param streamUsage whether to request token usage at the end of a stream
 * @param continuation how the provider continues a partial assistant message
 * @param parameters the options that it supports beyond the common ones
 */
record OpenAiDialect(
        String service,
        String key,
        SortedMap<String, String> extraHeaders,
        String maxTokensField,
        String reasoningBudgetField,
        boolean streamUsage,
        Continuation continuation,
        java.util.Set<String> parameters)
        implements Dialect {
    static final String REASONING_BUDGET = "reasoning_budget_tokens";

    private static final Object SKIP_THOUGHT_SIGNATURE =
            Map.of("google", Map.of("thought_signature", "skip_thought_signature_validator"));

    @Override
    public String path(Call call) {
        return call.request().input() instanceof Input.Prompt ? "completions" : "chat/completions";
    }

    @Override
    public SortedMap<String, String> headers() {
        SortedMap<String, String> headers = new TreeMap<>(extraHeaders);
        if (!key.isEmpty()) {
            headers.put("authorization", "Bearer " + key);
        }
        return headers;
    }

    @Override
    public Reading newParser(String service) {
        return new OpenAiResponseParser(service);
    }

    @Override
    public String body(Call call) {
        Map<String, @Nullable Object> body = new LinkedHashMap<>();
        body.put("model", call.model());
        if (call.request().input() instanceof Input.Conversation conversation) {
            body.put("messages", messages(conversation.messages(), call.delivered(), body));
        } else {
            body.put("prompt", ((Input.Prompt) call.request().input()).text() + call.delivered());
        }
        body.put("stream", true);
        if (streamUsage) {
            body.put("stream_options", Map.of("include_usage", true));
        }
        if (call.maxTokens() > 0) {
            body.put(maxTokensField, call.maxTokens());
        }
        putOptions(body, call);
        if (!call.request().tools().isEmpty()) {
            body.put("tools", call.request().tools().stream().map(OpenAiDialect::tool).toList());
            ToolChoice choice = call.request().options().toolChoice();
            if (!choice.equals(ToolChoice.AUTO)) {
                body.put(
                        "tool_choice",
                        choice.name().isEmpty()
                                ? choice.mode().name().toLowerCase(Locale.ROOT)
                                : Map.of(
                                        "type",
                                        "function",
                                        "function",
                                        Map.of("name", choice.name())));
            }
        }
        putResponseFormat(body, call.request());
        return Json.write(body);
    }

    private void putOptions(Map<String, @Nullable Object> body, Call call) {
        GenerationOptions options = call.request().options();
        // Some models reject these fields even at 1. A server that takes top_k does not, and may
        // have another default.
        Set<String> unset = options.unsetParameters();
        boolean takesNeutral = parameters.contains("top_k");
        if (options.temperature() != 1 || (takesNeutral && !unset.contains("temperature"))) {
            body.put("temperature", options.temperature());
        }
        if (options.topP() != 1 || (takesNeutral && !unset.contains("top_p"))) {
            body.put("top_p", options.topP());
        }
        if (!options.stop().isEmpty()) {
            body.put("stop", options.stop());
        }
        Map<String, Object> optional = new LinkedHashMap<>(options.extended().parameters());
        if (call.request().input() instanceof Input.Prompt) {
            options.logprobs().ifPresent(top -> optional.put("logprobs", top));
        } else {
            optional.put("logprobs", true);
            options.logprobs().ifPresent(top -> body.put("top_logprobs", top));
        }
        optional.put("seed", call.seed());
        optional.put("top_k", options.topK());
        optional.put("min_p", options.minP());
        optional.put("typical_p", options.typicalP());
        optional.put("repetition_penalty", options.repetitionPenalty());
        optional.put("frequency_penalty", options.frequencyPenalty());
        optional.put("presence_penalty", options.presencePenalty());
        optional.put("penalty_window", options.penaltyWindow());
        optional.put("logit_bias", options.logitBias());
        optional.put("reasoning_effort", options.reasoningEffort());
        Stream<String> set =
                Stream.of("top_k", "min_p", "typical_p", "repetition_penalty")
                        .filter(name -> !unset.contains(name));
        Stream.concat(options.parameters().stream(), set)
                .filter(parameters::contains)
                .forEach(name -> body.put(name, optional.get(name)));
        Object budget = body.remove(REASONING_BUDGET);
        if (budget != null) {
            String[] path = reasoningBudgetField.split("\\.", 2);
            body.put(path[0], path.length == 1 ? budget : Map.of(path[1], budget));
        }
    }

    private List<Object> messages(
            List<ChatMessage> messages, String delivered, Map<String, @Nullable Object> body) {
        List<Object> encoded = new ArrayList<>();
        String model = String.valueOf(body.get("model"));
        withToolImagesMoved(messages).forEach(message -> encoded.add(message(message, model)));
        if (!delivered.isEmpty()) {
            Map<String, Object> prefill = new LinkedHashMap<>();
            prefill.put("role", "assistant");
            prefill.put("content", delivered);
            if (continuation == Continuation.PREFIX_FLAG) {
                prefill.put("prefix", true);
            }
            if (continuation == Continuation.CONTINUE_FLAG) {
                body.put("continue_final_message", true);
                body.put("add_generation_prompt", false);
            }
            encoded.add(prefill);
        }
        return encoded;
    }

    /** This API allows no images in tool results, so they follow the results as a user message. */
    private static List<ChatMessage> withToolImagesMoved(List<ChatMessage> messages) {
        List<ChatMessage> moved = new ArrayList<>();
        List<String> images = new ArrayList<>();
        for (int i = 0; i < messages.size(); i++) {
            ChatMessage message = messages.get(i);
            if (message.role() != ChatMessage.Role.TOOL) {
                moved.add(message);
                continue;
            }
            moved.add(ChatMessage.tool(message.toolCallId(), message.content()));
            images.addAll(message.images());
            boolean lastResult =
                    i + 1 == messages.size() || messages.get(i + 1).role() != ChatMessage.Role.TOOL;
            if (lastResult && !images.isEmpty()) {
                moved.add(ChatMessage.user("The images from the tool results:", images));
                images.clear();
            }
        }
        return moved;
    }

    private Map<String, @Nullable Object> message(ChatMessage message, String model) {
        Map<String, @Nullable Object> json = new LinkedHashMap<>();
        json.put("role", message.role().wireName());
        json.put("content", content(message));
        if (!message.toolCallId().isEmpty()) {
            json.put("tool_call_id", message.toolCallId());
        }
        if (!message.toolCalls().isEmpty()) {
            putToolCalls(json, message.toolCalls(), model);
        }
        return json;
    }

    private void putToolCalls(
            Map<String, @Nullable Object> json, List<ToolCall> calls, String model) {
        List<Object> encoded = new ArrayList<>();
        for (ToolCall call : calls) {
            ToolCallSignature signature = ToolCallSignature.decode(call.signature(), service);
            Map<String, @Nullable Object> callJson = new LinkedHashMap<>();
            callJson.put("id", call.id());
            callJson.put("type", "function");
            String arguments = call.arguments().isBlank() ? "{}" : call.arguments();
            callJson.put("function", Map.of("name", call.name(), "arguments", arguments));
            callJson.putAll(signature.extraFields());
            // Gemini requires a thought signature on the first call, and accepts this placeholder
            // for calls from other providers.
            if (encoded.isEmpty()
                    && signature.extraFields().isEmpty()
                    && model.matches("(models/)?gemini-.*")) {
                callJson.put("extra_content", SKIP_THOUGHT_SIGNATURE);
            }
            encoded.add(callJson);
            if (signature.reasoning() != null) {
                json.put("reasoning_content", signature.reasoning());
            }
        }
        // DeepSeek requires reasoning_content with every tool call, even if it is empty.
        if (model.matches("deepseek-[^/]*")) {
            json.putIfAbsent("reasoning_content", "");
        }
        json.put("tool_calls", encoded);
    }

    private static @Nullable Object content(ChatMessage message) {
        if (message.images().isEmpty()) {
            boolean onlyToolCalls = message.content().isEmpty() && !message.toolCalls().isEmpty();
            return onlyToolCalls ? null : message.content();
        }
        List<Object> parts = new ArrayList<>();
        parts.add(Map.of("type", "text", "text", message.content()));
        for (String image : message.images()) {
            parts.add(Map.of("type", "image_url", "image_url", Map.of("url", image)));
        }
        return parts;
    }

    private static Map<String, Object> tool(coop.sahkar.client.Tool tool) {
        Map<String, Object> function = new LinkedHashMap<>();
        function.put("name", tool.name());
        function.put("description", tool.description());
        function.put("parameters", parseSchema(tool.parameters(), "parameters of " + tool.name()));
        return Map.of("type", "function", "function", function);
    }

    private static void putResponseFormat(
            Map<String, @Nullable Object> body, InferenceRequest request) {
        if (request.format() instanceof AnswerFormat.JsonObject) {
            body.put("response_format", Map.of("type", "json_object"));
        } else if (request.format() instanceof AnswerFormat.JsonSchema jsonSchema) {
            Map<String, Object> schemaJson = new LinkedHashMap<>();
            schemaJson.put("name", jsonSchema.name());
            schemaJson.put(
                    "schema", parseSchema(jsonSchema.schema(), "schema " + jsonSchema.name()));
            schemaJson.put("strict", true);
            body.put("response_format", Map.of("type", "json_schema", "json_schema", schemaJson));
        }
    }

    /** Parses a JSON schema that the caller supplied as text. */
    static Json parseSchema(String text, String description) {
        return Json.parse(text)
                .filter(Json::isObject)
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                "the %s must be a JSON object".formatted(description)));
    }
}
