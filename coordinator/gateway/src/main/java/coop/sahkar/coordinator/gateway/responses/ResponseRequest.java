package coop.sahkar.coordinator.gateway.responses;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.coordinator.gateway.request.ResponseFormat;
import coop.sahkar.coordinator.gateway.request.SharedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.proto.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A {@code /v1/responses} request, translated into a chat request.
 *
 * @param request the chat request
 * @param fields the original request's fields
 * @param history all messages except the instructions, which the next turn does not inherit
 * @param tools maps between the caller's tool names and the chat's
 * @param store whether to store the response so that the caller can continue from it
 */
record ResponseRequest(
        OpenAiRequest request,
        JsonFields fields,
        ArrayNode history,
        ResponseTools tools,
        boolean store) {
    private static final List<String> COPIED_FIELDS = List.of("model", "user", "metadata");

    /**
     * Parses a request.
     *
     * @param previous the stored response that it continues; null for a new conversation
     * @throws InvalidRequestException for the first error found
     */
    static ResponseRequest read(
            JsonFields fields,
            ResponseStore.@Nullable StoredResponse previous,
            ReasoningCipher cipher,
            String requestId,
            long randomSeed) {
        SharedParameters.mergeExtraParams(fields);
        List<String> adjusted = UnsupportedParameters.check(fields, Endpoint.RESPONSES);
        adjusted.addAll(fields.repaired());
        ResponseTools tools = new ResponseTools(fields.get("tools"));
        if (tools.hasDroppedTools()) {
            adjusted.add("tools");
        }
        ArrayNode history = Json.object().putArray("input");
        if (previous != null) {
            history.addAll(previous.messages().deepCopy());
        }
        boolean inputRepaired = new ResponseInput(history, tools, cipher).read(fields.get("input"));
        ObjectNode chat = Json.object();
        fields.copy(COPIED_FIELDS, chat);
        SharedParameters.copy(fields, chat);
        chat.put("stream", fields.flag("stream"));
        chat.set("max_completion_tokens", fields.get("max_output_tokens"));
        ArrayNode messages = chat.putArray("messages");
        String instructions = fields.text("instructions");
        if (instructions != null && !instructions.isEmpty()) {
            messages.addObject().put("role", "system").put("content", instructions);
        }
        messages.addAll(history);
        tools.write(fields, chat);
        writeFormat(fields.nested("text"), chat);
        JsonFields reasoning = fields.nested("reasoning");
        if (reasoning != null && reasoning.has("effort")) {
            chat.set("reasoning_effort", reasoning.get("effort"));
        }
        if (reasoning != null && reasoning.has("enabled")) {
            chat.withObjectProperty("reasoning").set("enabled", reasoning.get("enabled"));
        }
        boolean store = fields.flag("store", true);
        try {
            OpenAiRequest request =
                    OpenAiRequest.validated(
                            new JsonFields(chat),
                            true,
                            requestId,
                            randomSeed,
                            allowsTruncation(fields));
            if (inputRepaired || request.adjusted().contains("messages")) {
                adjusted.add("input");
            }
            if (request.adjusted().contains(ResponseFormat.FIELD)) {
                adjusted.add("text");
            }
            return new ResponseRequest(
                    request.withAdjusted(adjusted).filterAdjusted(fields::has),
                    fields,
                    history,
                    tools,
                    store);
        } catch (InvalidRequestException invalid) {
            throw withResponsesFieldNames(invalid.problem());
        }
    }

    /** Whether reasoning items have {@code encrypted_content}; hidden ones always do. */
    boolean encryptsReasoning() {
        return request.hidesReasoning()
                || fields.object()
                        .path("include")
                        .valueStream()
                        .anyMatch(name -> name.asString("").equals("reasoning.encrypted_content"));
    }

    /** True if the client allows truncation of an input that is too long. */
    static boolean allowsTruncation(JsonFields fields) {
        return "auto".equals(fields.text("truncation"));
    }

    /** Rewrites an error to use the field names of the Responses API. */
    private static InvalidRequestException withResponsesFieldNames(Problem problem) {
        String field = problem.field();
        String name =
                field.replaceFirst("^response_format\\.json_schema", "text.format")
                        .replaceFirst("^response_format", "text.format")
                        .replaceFirst("^messages.*", "input")
                        .replaceFirst("^(tools\\[\\d+])\\.function", "$1")
                        .replaceFirst("^max_(completion_)?tokens", "max_output_tokens");
        String message =
                field.isEmpty() ? problem.message() : problem.message().replace(field, name);
        return field.isEmpty()
                ? new InvalidRequestException(problem)
                : new InvalidRequestException(name, message);
    }

    private static void writeFormat(@Nullable JsonFields text, ObjectNode chat) {
        JsonFields format = text == null ? null : text.nested("format");
        if (format == null) {
            return;
        }
        ObjectNode responseFormat = chat.putObject("response_format");
        responseFormat.set("type", format.get("type"));
        responseFormat.set("json_schema", format.object());
    }
}
