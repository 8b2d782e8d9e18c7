package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.v1.Chat;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Reads the variables that a request passes to the model's chat template, such as whether and how
 * much to reason. Templates ignore variables that they do not know.
 */
public final class TemplateKwargs {
    private static final String EFFORT = "reasoning_effort";
    private static final String ENABLE_THINKING = "enable_thinking";

    /** Templates use one of these names for the reasoning switch. */
    private static final List<String> THINKING_VARIABLES = List.of(ENABLE_THINKING, "thinking");

    private static final String KWARGS = "chat_template_kwargs";

    /** The fields that other API dialects pass on. */
    static final List<String> NAMES = List.of(EFFORT, ENABLE_THINKING, KWARGS);

    private TemplateKwargs() {}

    /**
     * Copies a request's template variables into its chat.
     *
     * @throws InvalidRequestException for the first error found
     */
    public static void apply(JsonFields fields, Chat.Builder chat) {
        JsonFields reasoning = objectOrEmpty(fields, "reasoning");
        String effort = fields.text(EFFORT, reasoning.text("effort", ""));
        if (!effort.isEmpty()) {
            put(chat, EFFORT, Json.stringNode(effort));
        }
        String thinking = objectOrEmpty(fields, "thinking").text("type", "");
        boolean implied =
                !thinking.isEmpty() || reasoning.object().path("max_tokens").asDouble(0) > 0;
        boolean specified = fields.has(ENABLE_THINKING) || reasoning.has("enabled") || implied;
        boolean disabled = effort.equals("none") || thinking.equals("disabled");
        if (specified || disabled) {
            boolean enabled =
                    !disabled && fields.flag(ENABLE_THINKING, reasoning.flag("enabled", implied));
            THINKING_VARIABLES.forEach(
                    name -> chat.putTemplateValues(name, Boolean.toString(enabled)));
        }
        JsonFields kwargs = fields.nested(KWARGS);
        if (kwargs != null) {
            kwargs.object()
                    .properties()
                    .forEach(value -> put(chat, value.getKey(), value.getValue()));
        }
    }

    /**
     * Returns another provider's equivalent field if it is an object; otherwise an empty object.
     */
    private static JsonFields objectOrEmpty(JsonFields fields, String name) {
        return new JsonFields(
                fields.get(name) instanceof ObjectNode object ? object : Json.object());
    }

    private static void put(Chat.Builder chat, String name, JsonNode value) {
        chat.putTemplateValues(name, Json.write(value));
    }
}
