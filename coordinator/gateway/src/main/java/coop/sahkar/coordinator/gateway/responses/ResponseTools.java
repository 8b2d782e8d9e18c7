package coop.sahkar.coordinator.gateway.responses;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.Limits;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Translates the tools of a {@code /v1/responses} request into chat tools, which are nested one
 * level deeper and have no namespaces. It remembers namespaces because callers expect them back in
 * tool calls. Tools that are not functions, which agents send in case the provider has them, are
 * dropped.
 */
final class ResponseTools {
    private static final String NAME = "name";
    private static final String NAMESPACE = "namespace";
    private static final List<String> COPIED_FIELDS =
            List.of("description", "parameters", "strict");

    /** A function's name as the caller knows it; the namespace may be empty. */
    private record QualifiedName(String namespace, String name) {}

    /** Keyed by the name used in the chat. */
    private final Map<String, QualifiedName> functions = new LinkedHashMap<>();

    private final ArrayNode chatTools = Json.array();
    private final @Nullable JsonNode tools;
    private boolean droppedTools;

    /** Reads the field {@code tools}. */
    ResponseTools(@Nullable JsonNode tools) {
        this.tools = tools;
        if (tools != null && tools.isArray()) {
            add(tools, "");
        }
    }

    private void add(JsonNode toolList, String namespace) {
        for (JsonNode tool : toolList) {
            String type = tool.path("type").asString("");
            if (type.equals(NAMESPACE)) {
                add(tool.path("tools"), tool.path(NAME).asString(""));
            } else if (type.isEmpty() || type.equals("function")) {
                chatTools.add(
                        tool instanceof ObjectNode object ? toChatTool(object, namespace) : tool);
            } else {
                droppedTools = true;
            }
        }
    }

    private ObjectNode toChatTool(ObjectNode tool, String namespace) {
        QualifiedName qualified = new QualifiedName(namespace, tool.path(NAME).asString(""));
        String name = qualified.name;
        if (!namespace.isEmpty() && functions.containsKey(name)) {
            String prefixed = namespace + "__" + name;
            name = prefixed.substring(Math.max(0, prefixed.length() - Limits.MAX_TOOL_NAME));
        }
        functions.putIfAbsent(name, qualified);
        ObjectNode chatTool = Json.object();
        chatTool.set("type", tool.get("type"));
        ObjectNode function = chatTool.putObject("function");
        function.set(NAME, tool.path(NAME).isString() ? Json.stringNode(name) : tool.get(NAME));
        new JsonFields(tool).copy(COPIED_FIELDS, function);
        return chatTool;
    }

    /**
     * Writes the tools, {@code tool_choice} and {@code parallel_tool_calls} into a chat request.
     */
    void write(JsonFields fields, ObjectNode chat) {
        if (tools != null) {
            chat.set("tools", tools.isArray() ? chatTools : tools);
        }
        JsonNode choice = fields.get("tool_choice");
        if (choice instanceof ObjectNode choiceObject && choiceObject.has("tools")) {
            ObjectNode allowed =
                    chat.putObject("tool_choice")
                            .put("type", choiceObject.path("type").asString(""))
                            .putObject("allowed_tools");
            allowed.set("mode", choiceObject.get("mode"));
            ArrayNode toolList = allowed.putArray("tools");
            for (JsonNode tool : choiceObject.get("tools")) {
                if (tool instanceof ObjectNode function
                        && tool.path("type").asString("").equals("function")) {
                    toolList.add(toChatChoice(function));
                }
            }
        } else if (choice instanceof ObjectNode choiceObject) {
            chat.set("tool_choice", toChatChoice(choiceObject));
        } else if (choice != null) {
            chat.set("tool_choice", choice);
        }
        fields.copy(List.of("parallel_tool_calls"), chat);
    }

    private ObjectNode toChatChoice(ObjectNode tool) {
        ObjectNode chatChoice = Json.object();
        chatChoice.set("type", tool.get("type"));
        chatChoice.putObject("function").put(NAME, chatName(tool));
        return chatChoice;
    }

    boolean hasDroppedTools() {
        return droppedTools;
    }

    /** Returns the chat's name for the function that an item names. */
    String chatName(ObjectNode item) {
        QualifiedName qualified =
                new QualifiedName(item.path(NAMESPACE).asString(""), item.path(NAME).asString(""));
        return functions.entrySet().stream()
                .filter(entry -> entry.getValue().equals(qualified))
                .findFirst()
                .map(Map.Entry::getKey)
                .orElse(qualified.name);
    }

    /** Writes the caller's name and namespace for a function into an item. */
    void putName(String chatName, ObjectNode item) {
        QualifiedName qualified = functions.getOrDefault(chatName, new QualifiedName("", chatName));
        item.put(NAME, qualified.name);
        if (!qualified.namespace.isEmpty()) {
            item.put(NAMESPACE, qualified.namespace);
        }
    }
}
