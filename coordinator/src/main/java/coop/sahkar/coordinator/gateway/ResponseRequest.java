package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A request to {@code /v1/responses}, read by writing it anew as a chat.
 *
 * @param request the chat
 * @param asked the request's own fields
 * @param said all messages but the instructions, which the next turn does not inherit
 * @param tools what its caller calls the functions
 * @param store whether the answer is kept, so that the caller may go on from it
 */
record ResponseRequest(
        OpenAiRequest request,
        JsonFields asked,
        ArrayNode said,
        ResponseTools tools,
        boolean store) {
    private static final List<String> SAME =
            List.of("model", "stop", "user", "metadata", "chat_template_kwargs", "enable_thinking");

    /**
     * Reads a request.
     *
     * @param before what its caller goes on from; null for a new conversation
     * @throws InvalidRequestException for the first fault found
     */
    static ResponseRequest read(
            JsonFields asked,
            ResponseStore.@Nullable StoredResponse before,
            String requestId,
            long drawnSeed) {
        List<String> hints = UnsupportedParameters.checkResponses(asked);
        hints.addAll(asked.repaired());
        ResponseTools tools = new ResponseTools(asked.get("tools"));
        if (tools.isLacking()) {
            hints.add("tools");
        }
        ArrayNode said = Json.object().putArray("input");
        if (before != null) {
            said.addAll(before.messages().deepCopy());
        }
        boolean lacking = new ResponseInput(said, tools).read(asked.get("input"));
        ObjectNode chat = Json.object();
        asked.copy(SAME, chat);
        asked.copy(SamplingReader.NAMES, chat);
        chat.put("stream", asked.flag("stream"));
        asked.whole("max_output_tokens", 1, Integer.MAX_VALUE)
                .ifPresent(most -> chat.put("max_completion_tokens", most));
        ArrayNode messages = chat.putArray("messages");
        String instructions = asked.text("instructions");
        if (instructions != null && !instructions.isEmpty()) {
            messages.addObject().put("role", "system").put("content", instructions);
        }
        messages.addAll(said);
        tools.write(asked, chat);
        writeFormat(asked.inner("text"), chat);
        JsonFields reasoning = asked.inner("reasoning");
        if (reasoning != null && reasoning.has("effort")) {
            chat.set("reasoning_effort", reasoning.get("effort"));
        }
        boolean store = asked.flag("store", true);
        try {
            OpenAiRequest request =
                    OpenAiRequest.checked(
                            new JsonFields(chat), true, requestId, drawnSeed, truncates(asked));
            if (lacking || request.adjusted().contains("messages")) {
                hints.add("input");
            }
            if (request.adjusted().contains(ResponseFormat.FIELD)) {
                hints.add("text");
            }
            return new ResponseRequest(
                    request.adjusting(hints).tellingOf(asked::has), asked, said, tools, store);
        } catch (InvalidRequestException refused) {
            throw renamed(refused.problem());
        }
    }

    /** True if the client allows truncation of an input that is too long. */
    static boolean truncates(JsonFields asked) {
        return "auto".equals(asked.text("truncation"));
    }

    /** Faults are named as the caller's fields are. */
    private static InvalidRequestException renamed(Problem problem) {
        String field = problem.field();
        String name =
                field.replaceFirst("^response_format\\.json_schema", "text.format")
                        .replaceFirst("^response_format", "text.format")
                        .replaceFirst("^messages.*", "input")
                        .replaceFirst("^(tools\\[\\d+])\\.function", "$1")
                        .replaceFirst("^max_(completion_)?tokens", "max_output_tokens");
        String sentence =
                field.isEmpty() ? problem.message() : problem.message().replace(field, name);
        return field.isEmpty()
                ? new InvalidRequestException(problem)
                : new InvalidRequestException(name, sentence);
    }

    private static void writeFormat(@Nullable JsonFields text, ObjectNode chat) {
        JsonFields format = text == null ? null : text.inner("format");
        if (format == null) {
            return;
        }
        ObjectNode written = chat.putObject("response_format");
        written.set("type", format.get("type"));
        written.set("json_schema", format.object());
    }
}
