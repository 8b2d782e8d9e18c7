package coop.sahkar.client.http;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.InferenceRequest.Input;
import coop.sahkar.client.ToolCall;
import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Call;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * OpenAI's chat completions and completions, as many services speak them.
 *
 * @param service its name in the client
 * @param key empty: none is sent
 * @param lengthName {@code max_tokens}, or what a service calls it instead
 * @param streamUsage whether the service is asked to count at the end of a stream
 * @param continuation how it goes on with a begun answer
 * @param parameters options it takes beyond the common ones
 */
record OpenAiDialect(
        String service,
        String key,
        SortedMap<String, String> extraHeaders,
        String lengthName,
        boolean streamUsage,
        Continuation continuation,
        java.util.Set<String> parameters)
        implements Dialect {
    private static final Object UNSIGNED =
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
    public ResponseParser reading(String service) {
        return new OpenAiResponseParser(service);
    }

    @Override
    public String body(Call call) {
        Map<String, @Nullable Object> body = new LinkedHashMap<>();
        body.put("model", call.model());
        if (call.request().input() instanceof Input.Conversation said) {
            body.put("messages", messages(said.messages(), call.delivered(), body));
        } else {
            body.put("prompt", ((Input.Prompt) call.request().input()).text() + call.delivered());
        }
        body.put("stream", true);
        if (streamUsage) {
            body.put("stream_options", Map.of("include_usage", true));
        }
        if (call.maxTokens() > 0) {
            body.put(lengthName, call.maxTokens());
        }
        options(body, call);
        if (!call.request().tools().isEmpty()) {
            body.put("tools", call.request().tools().stream().map(OpenAiDialect::tool).toList());
        }
        format(body, call.request());
        return Json.write(body);
    }

    private void options(Map<String, @Nullable Object> body, Call call) {
        GenerationOptions options = call.request().options();
        // Some models take no other value than the default, and not even that.
        if (options.temperature() != 1) {
            body.put("temperature", options.temperature());
        }
        if (options.topP() != 1) {
            body.put("top_p", options.topP());
        }
        if (!options.stop().isEmpty()) {
            body.put("stop", options.stop());
        }
        Map<String, Object> special = new LinkedHashMap<>();
        special.put("seed", call.seed());
        special.put("top_k", options.topK());
        special.put("min_p", options.minP());
        special.put("typical_p", options.typicalP());
        special.put("repetition_penalty", options.repetitionPenalty());
        special.put("frequency_penalty", options.frequencyPenalty());
        special.put("presence_penalty", options.presencePenalty());
        special.put("penalty_window", options.penaltyWindow());
        special.put("logit_bias", options.logitBias());
        options.parameters().stream()
                .filter(parameters::contains)
                .forEach(name -> body.put(name, special.get(name)));
    }

    private List<Object> messages(
            List<ChatMessage> messages, String delivered, Map<String, @Nullable Object> body) {
        List<Object> all = new ArrayList<>();
        String model = String.valueOf(body.get("model"));
        messages.forEach(message -> all.add(message(message, model)));
        if (!delivered.isEmpty()) {
            Map<String, Object> begun = new LinkedHashMap<>();
            begun.put("role", "assistant");
            begun.put("content", delivered);
            if (continuation == Continuation.PREFIX_FLAG) {
                begun.put("prefix", true);
            }
            if (continuation == Continuation.CONTINUE_FLAG) {
                body.put("continue_final_message", true);
                body.put("add_generation_prompt", false);
            }
            all.add(begun);
        }
        return all;
    }

    private Map<String, @Nullable Object> message(ChatMessage message, String model) {
        Map<String, @Nullable Object> json = new LinkedHashMap<>();
        json.put("role", message.role().wireName());
        json.put("content", content(message));
        if (!message.toolCallId().isEmpty()) {
            json.put("tool_call_id", message.toolCallId());
        }
        if (!message.toolCalls().isEmpty()) {
            calls(json, message.toolCalls(), model);
        }
        return json;
    }

    private void calls(Map<String, @Nullable Object> json, List<ToolCall> calls, String model) {
        List<Object> all = new ArrayList<>();
        for (ToolCall call : calls) {
            ToolCallSignature own = ToolCallSignature.read(call.signature(), service);
            Map<String, @Nullable Object> wanted = new LinkedHashMap<>();
            wanted.put("id", call.id());
            wanted.put("type", "function");
            String arguments = call.arguments().isBlank() ? "{}" : call.arguments();
            wanted.put("function", Map.of("name", call.name(), "arguments", arguments));
            wanted.putAll(own.call());
            // Gemini wants a signature with the first call, and takes this for one of another's.
            if (all.isEmpty() && own.call().isEmpty() && model.matches("(models/)?gemini-.*")) {
                wanted.put("extra_content", UNSIGNED);
            }
            all.add(wanted);
            if (own.thoughts() != null) {
                json.put("reasoning_content", own.thoughts());
            }
        }
        // DeepSeek wants thoughts with every call, if only none.
        if (model.matches("deepseek-[^/]*")) {
            json.putIfAbsent("reasoning_content", "");
        }
        json.put("tool_calls", all);
    }

    private static @Nullable Object content(ChatMessage message) {
        if (message.images().isEmpty()) {
            boolean onlyCalls = message.content().isEmpty() && !message.toolCalls().isEmpty();
            return onlyCalls ? null : message.content();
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
        function.put("parameters", schema(tool.parameters(), "parameters of " + tool.name()));
        return Map.of("type", "function", "function", function);
    }

    private static void format(Map<String, @Nullable Object> body, InferenceRequest request) {
        if (request.format() instanceof AnswerFormat.JsonObject) {
            body.put("response_format", Map.of("type", "json_object"));
        } else if (request.format() instanceof AnswerFormat.JsonSchema asked) {
            Map<String, Object> wanted = new LinkedHashMap<>();
            wanted.put("name", asked.name());
            wanted.put("schema", schema(asked.schema(), "schema " + asked.name()));
            wanted.put("strict", true);
            body.put("response_format", Map.of("type", "json_schema", "json_schema", wanted));
        }
    }

    /** A schema the caller wrote as text. */
    static Json schema(String text, String what) {
        return Json.parse(text)
                .filter(Json::isObject)
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                "the %s must be a JSON object".formatted(what)));
    }
}
