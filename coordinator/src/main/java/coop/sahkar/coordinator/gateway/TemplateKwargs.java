package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.v1.Chat;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Reads what a request says to the model's chat template: whether to think, and how much. A
 * template that knows nothing of it passes it over.
 */
final class TemplateKwargs {
    private static final String EFFORT = "reasoning_effort";
    private static final String SWITCH = "enable_thinking";

    /** Templates call the switch by one of these names. */
    private static final List<String> THINK = List.of(SWITCH, "thinking");

    private TemplateKwargs() {}

    /**
     * Puts the wishes of a request into its chat.
     *
     * @throws InvalidRequestException for the first fault found
     */
    static void write(JsonFields fields, Chat.Builder chat) {
        JsonFields reasoning = described(fields, "reasoning");
        String effort = fields.text(EFFORT, reasoning.text("effort", ""));
        if (!effort.isEmpty()) {
            put(chat, EFFORT, Json.text(effort));
        }
        String thinking = described(fields, "thinking").text("type", "");
        boolean told = fields.has(SWITCH) || reasoning.has("enabled") || !thinking.isEmpty();
        boolean none = effort.equals("none") || thinking.equals("disabled");
        if (told || none) {
            boolean think =
                    !none && fields.flag(SWITCH, reasoning.flag("enabled", !thinking.isEmpty()));
            THINK.forEach(name -> chat.putTemplateValues(name, Boolean.toString(think)));
        }
        JsonFields given = fields.inner("chat_template_kwargs");
        if (given != null) {
            given.object()
                    .properties()
                    .forEach(value -> put(chat, value.getKey(), value.getValue()));
        }
    }

    /** What other services have for the same: an object, or nothing. */
    private static JsonFields described(JsonFields fields, String name) {
        return new JsonFields(
                fields.get(name) instanceof ObjectNode object ? object : Json.object());
    }

    private static void put(Chat.Builder chat, String name, JsonNode value) {
        chat.putTemplateValues(name, Json.written(value));
    }
}
