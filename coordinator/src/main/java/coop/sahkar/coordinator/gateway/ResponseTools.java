package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Limits;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The functions of a request to {@code /v1/responses}, written anew as a chat's: there they stand
 * one level deeper, and know no namespaces. Who calls a function of one expects its namespace back.
 * Agents send tools of other kinds along, which a service has or has not; those are left out.
 */
final class ResponseTools {
    private static final String NAME = "name";
    private static final String NAMESPACE = "namespace";
    private static final List<String> PARTS = List.of("description", "parameters", "strict");

    /** A function as its caller knows it; the namespace is empty where it has none. */
    private record QualifiedName(String namespace, String name) {}

    /** By what the chat calls them. */
    private final Map<String, QualifiedName> functions = new LinkedHashMap<>();

    private final ArrayNode written = Json.array();
    private final @Nullable JsonNode tools;
    private boolean lacking;

    /** Reads the field {@code tools}. */
    ResponseTools(@Nullable JsonNode tools) {
        this.tools = tools;
        if (tools != null && tools.isArray()) {
            add(tools, "");
        }
    }

    private void add(JsonNode some, String namespace) {
        for (JsonNode tool : some) {
            String type = tool.path("type").asString("");
            if (type.equals(NAMESPACE)) {
                add(tool.path("tools"), tool.path(NAME).asString(""));
            } else if (type.isEmpty() || type.equals("function")) {
                written.add(tool instanceof ObjectNode object ? deeper(object, namespace) : tool);
            } else {
                lacking = true;
            }
        }
    }

    private ObjectNode deeper(ObjectNode tool, String namespace) {
        QualifiedName named = new QualifiedName(namespace, tool.path(NAME).asString(""));
        String name = named.name;
        if (!namespace.isEmpty() && functions.containsKey(name)) {
            String whole = namespace + "__" + name;
            name = whole.substring(Math.max(0, whole.length() - Limits.MAX_TOOL_NAME));
        }
        functions.putIfAbsent(name, named);
        ObjectNode chats = Json.object();
        chats.set("type", tool.get("type"));
        ObjectNode function = chats.putObject("function");
        function.set(NAME, tool.path(NAME).isString() ? Json.text(name) : tool.get(NAME));
        new JsonFields(tool).copy(PARTS, function);
        return chats;
    }

    /** Writes them, and what else is said of them, into a chat. */
    void write(JsonFields asked, ObjectNode chat) {
        if (tools != null) {
            chat.set("tools", tools.isArray() ? written : tools);
        }
        JsonNode choice = asked.get("tool_choice");
        if (choice instanceof ObjectNode one && one.has("tools")) {
            ObjectNode allowed =
                    chat.putObject("tool_choice")
                            .put("type", one.path("type").asString(""))
                            .putObject("allowed_tools");
            allowed.set("mode", one.get("mode"));
            ArrayNode some = allowed.putArray("tools");
            for (JsonNode tool : one.get("tools")) {
                if (tool instanceof ObjectNode named
                        && tool.path("type").asString("").equals("function")) {
                    some.add(chosen(named));
                }
            }
        } else if (choice instanceof ObjectNode one) {
            chat.set("tool_choice", chosen(one));
        } else if (choice != null) {
            chat.set("tool_choice", choice);
        }
        asked.copy(List.of("parallel_tool_calls"), chat);
    }

    private ObjectNode chosen(ObjectNode tool) {
        ObjectNode deeper = Json.object();
        deeper.set("type", tool.get("type"));
        deeper.putObject("function").put(NAME, inChat(tool));
        return deeper;
    }

    /** Whether some tools were left out. */
    boolean isLacking() {
        return lacking;
    }

    /** What the chat calls a function that an item names. */
    String inChat(ObjectNode item) {
        QualifiedName named =
                new QualifiedName(item.path(NAMESPACE).asString(""), item.path(NAME).asString(""));
        return functions.entrySet().stream()
                .filter(one -> one.getValue().equals(named))
                .findFirst()
                .map(Map.Entry::getKey)
                .orElse(named.name);
    }

    /** Names a function in an item as its caller does. */
    void name(String inChat, ObjectNode item) {
        QualifiedName named = functions.getOrDefault(inChat, new QualifiedName("", inChat));
        item.put(NAME, named.name);
        if (!named.namespace.isEmpty()) {
            item.put(NAMESPACE, named.namespace);
        }
    }
}
