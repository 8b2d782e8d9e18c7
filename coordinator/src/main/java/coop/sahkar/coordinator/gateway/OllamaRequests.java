package coop.sahkar.coordinator.gateway;

import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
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

    /** Zero in the syntax of Go's durations: "0", "0s", "0h0m0s". */
    private static final Pattern ZERO_DURATION =
            Pattern.compile("[+-]?(?:0|(?:(?:0++\\.?0*+|\\.0++)(?:[nuµμm]?s|m|h))++)");

    private OllamaRequests() {}

    /** True if {@code keep_alive} is zero. The pool keeps the model loaded all the same. */
    static boolean unloads(JsonFields fields) {
        JsonNode keepAlive = fields.object().path("keep_alive");
        return keepAlive.isNumber()
                ? keepAlive.asDouble(1) == 0
                : ZERO_DURATION.matcher(keepAlive.asString("")).matches();
    }

    /** True if the client allows truncation of a prompt that is too long. */
    static boolean truncates(JsonFields fields) {
        return fields.flag("truncate", true);
    }

    /** Whether a request asks for nothing but that the model be there. */
    static boolean onlyLoads(JsonFields fields, boolean chat) {
        JsonNode input = fields.get(chat ? "messages" : "prompt");
        return input == null
                || (input.isArray() && input.isEmpty())
                || (input.isString() && input.stringValue().isEmpty());
    }

    /**
     * Reads a request.
     *
     * @throws InvalidRequestException for the first fault found
     */
    static OpenAiRequest read(
            JsonFields fields, boolean chat, String model, String requestId, long drawnSeed) {
        refuse(fields, "template", "images", "context", "logprobs", "top_logprobs");
        String behind = chat ? null : fields.text(FillInMiddle.BEHIND);
        if (!chat) {
            refuse(fields, "tools");
        }
        boolean fillsIn = behind != null && !behind.isEmpty();
        boolean plain = fillsIn || (!chat && fields.flag("raw"));
        HistoryRepairs repairs = new HistoryRepairs();
        ObjectNode written = Json.object();
        written.put("model", model);
        written.put("stream", fields.flag("stream", true));
        if (plain) {
            written.put("prompt", fields.text("prompt"));
            written.put(FillInMiddle.BEHIND, behind);
        } else {
            written.set("messages", chat ? messages(fields, repairs) : asked(fields));
        }
        if (chat && fields.has("tools")) {
            written.set("tools", fields.get("tools"));
        }
        writeThinking(fields.get("think"), written);
        writeOptions(fields.inner("options"), written);
        writeFormat(fields.get("format"), written);
        AssistantPrefill.expect(written);
        return OpenAiRequest.checked(
                        new JsonFields(written), !plain, requestId, drawnSeed, truncates(fields))
                .adjusting(fields.repaired())
                .adjusting(repairs.any() ? List.of("messages") : List.of());
    }

    /** Whether to think, or how much. */
    private static void writeThinking(@Nullable JsonNode think, ObjectNode written) {
        if (think == null) {
            return;
        }
        if (!think.isBoolean() && !think.isString()) {
            throw new InvalidRequestException("think", "think must be true, false, or how much.");
        }
        written.put("enable_thinking", !think.isBoolean() || think.booleanValue());
        if (think.isString()) {
            written.set("reasoning_effort", think);
        }
    }

    private static void refuse(JsonFields fields, String... names) {
        for (String name : names) {
            JsonNode value = fields.get(name);
            boolean nothing =
                    value == null
                            || (value.isContainer() && value.isEmpty())
                            || (value.isBoolean() && !value.booleanValue())
                            || (value.isNumber() && value.asDouble(1) == 0)
                            || (value.isString() && value.stringValue().isEmpty());
            if (!nothing) {
                throw new InvalidRequestException(name, name + " is not supported; leave it out.");
            }
        }
    }

    /** Renames Ollama's fields in place; {@link ChatReader} reads its tool calls as they are. */
    private static JsonNode messages(JsonFields fields, HistoryRepairs repairs) {
        JsonNode messages = ChatReader.required(fields.get("messages"));
        repairs.forEach(
                messages,
                "messages",
                (node, at) -> {
                    if (node instanceof ObjectNode message) {
                        translate(message, at, repairs);
                    }
                });
        return messages;
    }

    private static void translate(ObjectNode message, String at, HistoryRepairs repairs) {
        if (!message.hasNonNull("content")) {
            message.put("content", "");
        }
        if (message.path("thinking").isString()) {
            message.set("reasoning_content", message.get("thinking"));
        }
        if (!message.path("images").isEmpty()) {
            if (message.path("role").asString("").equals("user")) {
                repairs.refuseIfLatest(at + ".images", "is not supported; leave it out.");
            }
            repairs.repaired();
            String text = new ChatReader(repairs).content(message.get("content"), at, "tool");
            message.put("content", (text.isEmpty() ? "" : text + "\n") + ChatReader.NO_TEXT);
        }
    }

    private static ArrayNode asked(JsonFields fields) {
        ArrayNode messages = Json.object().putArray("messages");
        String system = fields.text("system");
        if (system != null && !system.isEmpty()) {
            messages.addObject().put("role", "system").put("content", system);
        }
        messages.addObject().put("role", "user").put("content", fields.text("prompt"));
        return messages;
    }

    private static void writeOptions(@Nullable JsonFields given, ObjectNode written) {
        JsonFields options = given == null ? new JsonFields(Json.object()) : given;
        UnsupportedParameters.refuseSamplers(options, "options.");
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
            throw new InvalidRequestException(
                    "format", "format must be \"json\" or a JSON schema.");
        }
    }
}
