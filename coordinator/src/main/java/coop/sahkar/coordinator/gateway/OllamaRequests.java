package coop.sahkar.coordinator.gateway;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Reads requests in Ollama's shape by writing them anew in OpenAI's. Its defaults are kept where
 * they differ. Options about how a model is loaded are the workers' own affair and passed over;
 * what would change the answer and cannot be had is refused.
 */
final class OllamaRequests {
    /** What Ollama does when nothing is said. */
    private static final Map<String, Double> DEFAULTS =
            Map.of(
                    "temperature", 0.8,
                    "top_k", 40.0,
                    "top_p", 0.9);

    private OllamaRequests() {}

    /** Whether a request asks for nothing but that the model be there. */
    static boolean onlyLoads(Fields fields, boolean chat) {
        JsonNode input = fields.get(chat ? "messages" : "prompt");
        return input == null
                || (input.isArray() && input.isEmpty())
                || (input.isString() && input.stringValue().isEmpty());
    }

    /**
     * Reads a request.
     *
     * @throws RefusedRequest for the first fault found
     */
    static OpenAiRequest read(
            Fields fields, boolean chat, String model, String requestId, long drawnSeed) {
        refuse(fields, "template", "images", "context", "logprobs", "top_logprobs");
        String behind = chat ? null : fields.text(Gap.BEHIND);
        if (!chat) {
            refuse(fields, "tools");
        }
        boolean fillsIn = behind != null && !behind.isEmpty();
        boolean plain = fillsIn || (!chat && fields.flag("raw"));
        ObjectNode written = Json.object();
        written.put("model", model);
        written.put("stream", fields.flag("stream", true));
        if (plain) {
            written.put("prompt", fields.text("prompt"));
            written.put(Gap.BEHIND, behind);
        } else {
            written.set("messages", chat ? messages(fields) : asked(fields));
        }
        if (chat && fields.has("tools")) {
            written.set("tools", fields.get("tools"));
        }
        writeThinking(fields.get("think"), written);
        writeOptions(fields.inner("options"), written);
        writeFormat(fields.get("format"), written);
        BegunAnswer.expect(written);
        return OpenAiRequest.checked(new Fields(written), !plain, requestId, drawnSeed);
    }

    /** Whether to think, or how much. */
    private static void writeThinking(@Nullable JsonNode think, ObjectNode written) {
        if (think == null) {
            return;
        }
        if (!think.isBoolean() && !think.isString()) {
            throw new RefusedRequest("think", "think must be true, false, or how much.");
        }
        written.put("enable_thinking", !think.isBoolean() || think.booleanValue());
        if (think.isString()) {
            written.set("reasoning_effort", think);
        }
    }

    private static void refuse(Fields fields, String... names) {
        for (String name : names) {
            JsonNode value = fields.get(name);
            boolean nothing =
                    value == null
                            || (value.isContainer() && value.isEmpty())
                            || (value.isBoolean() && !value.booleanValue())
                            || (value.isNumber() && value.asDouble(1) == 0)
                            || (value.isString() && value.stringValue().isEmpty());
            if (!nothing) {
                throw new RefusedRequest(name, name + " is not supported; leave it out.");
            }
        }
    }

    private static JsonNode messages(Fields fields) {
        JsonNode messages = fields.get("messages");
        if (messages == null || !messages.isArray()) {
            throw new RefusedRequest("messages", "messages must be an array of messages.");
        }
        for (int i = 0; i < messages.size(); i++) {
            if (messages.get(i) instanceof ObjectNode message) {
                JsonNode images = message.get("images");
                if (images != null && !images.isEmpty()) {
                    String at = "messages[" + i + "].images";
                    throw new RefusedRequest(at, at + " is not supported; leave it out.");
                }
            }
        }
        return OllamaCalls.rewritten((ArrayNode) messages);
    }

    private static ArrayNode asked(Fields fields) {
        ArrayNode messages = Json.object().putArray("messages");
        String system = fields.text("system");
        if (system != null && !system.isEmpty()) {
            messages.addObject().put("role", "system").put("content", system);
        }
        messages.addObject().put("role", "user").put("content", fields.text("prompt"));
        return messages;
    }

    private static void writeOptions(@Nullable Fields given, ObjectNode written) {
        Fields options = given == null ? new Fields(Json.object()) : given;
        Unsupported.refuseSamplers(options, "options.");
        DEFAULTS.forEach(written::put);
        options.copy(SamplingReader.NAMES, written);
        options.copy(List.of("stop"), written);
        if (SamplingReader.PENALTY_WINDOW.stream().noneMatch(options::has)) {
            written.put("repeat_last_n", 64);
        }
        long most =
                options.whole("num_predict", "options.num_predict", -2, Integer.MAX_VALUE)
                        .orElse(-1);
        if (most > 0) {
            written.put("max_tokens", most);
        }
    }

    private static void writeFormat(@Nullable JsonNode format, ObjectNode written) {
        if (format == null || (format.isString() && format.stringValue().isEmpty())) {
            return;
        }
        ObjectNode wanted = written.putObject("response_format");
        if (format.isObject()) {
            wanted.put("type", "json_schema");
            wanted.putObject("json_schema").set("schema", format);
        } else if (format.isString() && format.stringValue().equals("json")) {
            wanted.put("type", "json_object");
        } else {
            throw new RefusedRequest("format", "format must be \"json\" or a JSON schema.");
        }
    }
}
