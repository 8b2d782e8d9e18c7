package coop.sahkar.deploy.cli.batch;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;

import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import tools.jackson.core.JacksonException;
import tools.jackson.core.TokenStreamLocation;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/**
 * Turns a line into a request. Pure.
 *
 * @param api the API of a plain prompt, and of a JSON line without {@code url}
 * @param system the system prompt of each chat that has none; empty for none
 * @param overrides fields that replace those of each request
 */
record RowParser(Api api, String system, ObjectNode overrides) {
    /**
     * The APIs that a row may call. The list keeps a file from calling any other with the user's
     * key.
     */
    enum Api {
        CHAT("/chat/completions", "messages"),
        COMPLETIONS("/completions", "prompt"),
        EMBEDDINGS("/embeddings", "input");

        private final String suffix;
        private final String inputField;

        Api(String suffix, String inputField) {
            this.suffix = suffix;
            this.inputField = inputField;
        }

        String path() {
            return "/v1" + suffix;
        }

        static Optional<Api> at(String url) {
            return Stream.of(values())
                    .filter(api -> url.equals(api.path()) || url.equals(api.suffix))
                    .findFirst();
        }
    }

    static JsonNode defaultId(int line) {
        return StringNode.valueOf("line-" + line);
    }

    /** True if the text looks like a line of OpenAI's batch format, valid or not. */
    static boolean isJsonLine(String text) {
        return text.strip().startsWith("{")
                && (text.contains("\"body\"") || text.contains("\"custom_id\""));
    }

    Row parsePrompt(int line, String prompt) {
        ObjectNode body = MAPPER.createObjectNode();
        if (api == Api.CHAT) {
            body.putArray(api.inputField).addObject().put("role", "user").put("content", prompt);
        } else {
            body.put(api.inputField, prompt);
        }
        return request(line, defaultId(line), api, body);
    }

    Row parseJson(int line, String text) {
        JsonNode json;
        try {
            json = MAPPER.readTree(text);
        } catch (JacksonException e) {
            TokenStreamLocation at = e.getLocation();
            return new Row.Invalid(
                    line,
                    defaultId(line),
                    "It is not valid JSON%s; each request must be one object on one line."
                            .formatted(at == null ? "" : " at column " + at.getColumnNr()));
        }
        JsonNode id = json.hasNonNull("custom_id") ? json.get("custom_id") : defaultId(line);
        if (!(json.get("body") instanceof ObjectNode body)) {
            return new Row.Invalid(
                    line, id, "It has no \"body\" object; 'sahkar batch --help' shows the format.");
        }
        Optional<Api> called =
                json.hasNonNull("url")
                        ? Api.at(json.get("url").asString("").strip())
                        : Optional.of(api);
        return called.isEmpty()
                ? new Row.Invalid(
                        line,
                        id,
                        "Its \"url\" must be one of "
                                + Stream.of(Api.values())
                                        .map(Api::path)
                                        .collect(Collectors.joining(", "))
                                + ".")
                : request(line, id, called.get(), body);
    }

    private Row request(int line, JsonNode id, Api called, ObjectNode body) {
        body.remove(List.of("stream", "stream_options"));
        if (overrides.has("max_tokens")) {
            body.remove("max_completion_tokens");
        }
        body.setAll(overrides);
        if (!system.isEmpty()
                && body.get("messages") instanceof ArrayNode messages
                && !messages.path(0).path("role").asString("").equals("system")) {
            messages.insertObject(0).put("role", "system").put("content", system);
        }
        String prompt =
                called == Api.EMBEDDINGS
                        ? ""
                        : body.path("model").toString()
                                + body.path("tools")
                                + body.path(called.inputField);
        return new Row.Request(line, id, called.path(), body.toString(), prompt);
    }
}
