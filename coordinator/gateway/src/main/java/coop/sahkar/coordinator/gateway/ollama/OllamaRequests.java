package coop.sahkar.coordinator.gateway.ollama;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.request.AssistantPrefill;
import coop.sahkar.coordinator.gateway.request.ChatReader;
import coop.sahkar.coordinator.gateway.request.FillInMiddle;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.ReasoningBudgetReader;
import coop.sahkar.coordinator.gateway.request.ReasoningFields;
import coop.sahkar.coordinator.gateway.request.SharedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ModelDefaults;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Parses Ollama requests by translating them into OpenAI requests, keeping Ollama's defaults. Model
 * loading options are up to the workers and are ignored. Unsupported options that would change the
 * output are rejected.
 */
final class OllamaRequests {
    /** Ollama's sampling defaults. */
    static final ModelDefaults DEFAULTS =
            ModelDefaults.parse("temperature=0.8 top_k=40 top_p=0.9 penalty_window=64");

    /** The Go template with which clients turn off the model's own. */
    private static final Pattern PASSTHROUGH_TEMPLATE =
            Pattern.compile("\\{\\{-?\\s*\\.Prompt\\s*-?}}");

    private OllamaRequests() {}

    /** True if the client allows truncation of a prompt that is too long. */
    static boolean allowsTruncation(JsonFields fields) {
        return fields.flag("truncate", true);
    }

    /** True if the request has no input and only asks to load the model. */
    static boolean isLoadOnly(JsonFields fields, boolean chat) {
        JsonNode input = fields.get(chat ? "messages" : "prompt");
        return input == null
                || (input.isArray() && input.isEmpty())
                || (input.isString() && input.stringValue().isEmpty());
    }

    /**
     * Returns the conversation of a request to {@code /api/generate}; null if its prompt bypasses
     * the chat template.
     *
     * @throws InvalidRequestException if its {@code context} cannot be used
     */
    static @Nullable OllamaContext readContext(JsonFields fields) {
        boolean passthrough = PASSTHROUGH_TEMPLATE.matcher(fields.text("template", "")).matches();
        if (!passthrough) {
            rejectIfSet(fields, "template");
        }
        if (!passthrough
                && !fields.flag("raw")
                && fields.text(FillInMiddle.SUFFIX_FIELD, "").isEmpty()) {
            return OllamaContext.read(fields);
        }
        if (isSet(fields.get(OllamaContext.FIELD))) {
            throw new InvalidRequestException(
                    OllamaContext.FIELD,
                    "context cannot be combined with raw, suffix or template; leave it out.");
        }
        return null;
    }

    /**
     * Parses a request.
     *
     * @param conversation the result of {@link #readContext}; null for {@code /api/chat}
     * @throws InvalidRequestException for the first error found
     */
    static OpenAiRequest read(
            JsonFields fields,
            boolean chat,
            @Nullable OllamaContext conversation,
            String model,
            String requestId,
            long randomSeed) {
        rejectIfSet(fields, chat ? "template" : "tools");
        JsonFields options =
                Objects.requireNonNullElse(fields.nested("options"), new JsonFields(Json.object()));
        List<String> adjusted =
                new ArrayList<>(UnsupportedParameters.check(fields, Endpoint.OLLAMA));
        adjusted.addAll(UnsupportedParameters.check(options, Endpoint.OLLAMA, "options."));
        boolean rawPrompt = !chat && conversation == null;
        ObjectNode translated = Json.object();
        translated.put("model", model);
        translated.put("stream", fields.flag("stream", true));
        if (chat || rawPrompt) {
            rejectIfSet(fields, "images");
        }
        if (rawPrompt) {
            translated.put("prompt", fields.text("prompt"));
            translated.put(FillInMiddle.SUFFIX_FIELD, fields.text(FillInMiddle.SUFFIX_FIELD));
        } else {
            translated.set(
                    "messages",
                    conversation == null
                            ? translateMessages(fields)
                            : withImages(conversation.toMessages(), fields));
        }
        if (chat && fields.has("tools")) {
            translated.set("tools", fields.get("tools"));
        }
        writeThinking(fields.get("think"), translated);
        ReasoningBudgetReader.copy(fields, translated);
        ReasoningFields.copyHidden(fields, translated);
        writeLogprobs(fields, rawPrompt, translated);
        writeOptions(options, translated);
        writeFormat(fields.get("format"), translated);
        AssistantPrefill.enableIfPresent(translated);
        return OpenAiRequest.validated(
                        new JsonFields(translated),
                        !rawPrompt,
                        requestId,
                        randomSeed,
                        allowsTruncation(fields))
                .withKeepAlive(KeepAlive.millis(fields))
                .withAdjusted(adjusted)
                .withAdjusted(fields.repaired());
    }

    /** Translates {@code think}, which is a boolean or a reasoning effort. */
    private static void writeThinking(@Nullable JsonNode think, ObjectNode translated) {
        if (think == null || JsonFields.isEmpty(think)) {
            return;
        }
        if (!think.isBoolean() && !think.isString()) {
            throw new InvalidRequestException(
                    "think", "think must be true, false or a reasoning effort.");
        }
        translated.put("enable_thinking", !think.isBoolean() || think.booleanValue());
        if (think.isString()) {
            translated.set("reasoning_effort", think);
        }
    }

    /** As in Ollama, {@code top_logprobs} has no effect without {@code logprobs}. */
    private static void writeLogprobs(JsonFields fields, boolean rawPrompt, ObjectNode translated) {
        long top = fields.integer("top_logprobs", 0, Limits.MAX_TOP_CHANCES).orElse(0);
        if (!fields.flag("logprobs")) {
            return;
        }
        if (rawPrompt) {
            translated.put("logprobs", top);
        } else {
            translated.put("logprobs", true).put("top_logprobs", top);
        }
    }

    private static void rejectIfSet(JsonFields fields, String name) {
        if (isSet(fields.get(name))) {
            throw new InvalidRequestException(name, name + " is not supported; leave it out.");
        }
    }

    private static boolean isSet(@Nullable JsonNode value) {
        return value != null
                && !JsonFields.isEmpty(value)
                && !(value.isBoolean() && !value.booleanValue())
                && !(value.isNumber() && value.asDouble(1) == 0);
    }

    /** Ollama's clients leave out empty content; {@link ChatReader} reads the rest as it is. */
    private static JsonNode translateMessages(JsonFields fields) {
        JsonNode messages = ChatReader.requireMessages(fields.get("messages"));
        for (JsonNode node : messages) {
            if (node instanceof ObjectNode message && !message.hasNonNull("content")) {
                message.put("content", "");
            }
        }
        return messages;
    }

    /** Adds the request's images to the last message. */
    private static ArrayNode withImages(ArrayNode messages, JsonFields fields) {
        ObjectNode prompt = (ObjectNode) messages.get(messages.size() - 1);
        ObjectNode sent = prompt.deepCopy().set("images", fields.get("images"));
        prompt.set(
                "content",
                new ChatReader(new HistoryRepairs()).contentOf(sent, "", "user").toJson());
        return messages;
    }

    private static void writeOptions(JsonFields options, ObjectNode translated) {
        for (String name : List.of("logprobs", "top_logprobs")) {
            if (isSet(options.get(name))) {
                throw new InvalidRequestException(
                        "options." + name,
                        "options.%s is not an option; set %s beside options."
                                .formatted(name, name));
            }
        }
        SharedParameters.copy(options, translated);
        long maxTokens =
                options.integer("num_predict", "options.num_predict", -2, Integer.MAX_VALUE)
                        .orElse(-1);
        if (maxTokens > 0) {
            translated.put("max_tokens", maxTokens);
        }
    }

    private static void writeFormat(@Nullable JsonNode format, ObjectNode translated) {
        if (format == null || (format.isString() && format.stringValue().isEmpty())) {
            return;
        }
        ObjectNode responseFormat = translated.putObject("response_format");
        if (format.isObject()) {
            responseFormat.put("type", "json_schema");
            responseFormat.putObject("json_schema").set("schema", format);
        } else if (format.isString() && format.stringValue().equals("json")) {
            responseFormat.put("type", "json_object");
        } else {
            throw new InvalidRequestException(
                    "format", "format must be \"json\" or a JSON schema.");
        }
    }
}
