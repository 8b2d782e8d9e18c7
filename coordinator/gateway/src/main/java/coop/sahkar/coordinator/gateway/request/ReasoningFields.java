package coop.sahkar.coordinator.gateway.request;

import static java.util.stream.Collectors.joining;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.Set;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads the reasoning of earlier turns, and the request to hide that of the response. */
public final class ReasoningFields {
    /** The types of an assistant message's content parts that hold reasoning. */
    static final Set<String> PART_TYPES = Set.of("thinking", "redacted_thinking", "reasoning");

    private static final String INCLUDE = "include_reasoning";

    private ReasoningFields() {}

    /**
     * True if the request hides the reasoning, as vLLM, OpenRouter or Anthropic spell it.
     *
     * @throws InvalidRequestException if a value has the wrong type
     */
    static boolean isHidden(JsonFields fields) {
        return !fields.flag(INCLUDE, true)
                || (fields.get("reasoning") instanceof ObjectNode reasoning
                        && new JsonFields(reasoning).flag("exclude"))
                || fields.object().path("thinking").path("display").asString("").equals("omitted");
    }

    /** Copies that choice into a request that is translated from another API dialect. */
    public static void copyHidden(JsonFields fields, ObjectNode translated) {
        if (isHidden(fields)) {
            translated.put(INCLUDE, false);
        }
    }

    /** Returns an assistant message's reasoning from the first field that has any. */
    static String ofMessage(JsonNode message) {
        Stream<String> fields =
                Stream.of(
                                "reasoning_content",
                                "reasoning",
                                "reasoning_text",
                                "thinking",
                                "reasoning_details")
                        .map(name -> text(message.path(name)));
        String parts =
                message.path("content")
                        .valueStream()
                        .filter(part -> PART_TYPES.contains(part.path("type").asString("")))
                        .map(part -> text(part.path(part.has("thinking") ? "thinking" : "text")))
                        .collect(joining());
        return fields.filter(text -> !text.isEmpty()).findFirst().orElse(parts);
    }

    /** Returns a string, or the texts of an array of parts; empty for anything else. */
    public static String text(JsonNode node) {
        if (node.isString()) {
            return node.stringValue();
        }
        return node.valueStream().map(part -> part.path("text").asString("")).collect(joining());
    }
}
