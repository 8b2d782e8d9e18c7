package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.grammar.Tool;
import coop.sahkar.coordinator.gateway.grammar.ToolGrammar;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.ChatTool;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads {@code tools}, {@code tool_choice} and {@code parallel_tool_calls}. */
public final class ToolReader {
    private static final Pattern NAME_PATTERN = Pattern.compile(Limits.TOOL_NAME);

    /** Schema keywords that can take the place of {@code type}. */
    private static final Set<String> TYPE_KEYWORDS = Set.of("$ref", "anyOf", "oneOf", "allOf");

    /**
     * The tool settings of a request.
     *
     * @param offered the tools shown to the model; empty if it must not call any
     * @param forced the tools of which it must call one; empty if a call is optional
     * @param parallel whether it may make several calls in one response
     */
    public record Tools(List<Tool> offered, List<Tool> forced, boolean parallel) {
        /**
         * Returns the rules for recognizing tool calls in the output; null if no tools are offered.
         */
        public @Nullable CallRules rules() {
            if (offered.isEmpty()) {
                return null;
            }
            Set<String> names = new LinkedHashSet<>();
            offered.forEach(tool -> names.add(tool.name()));
            return new CallRules(names, parallel);
        }

        /** Returns the offered tools as sent to heads. */
        public List<ChatTool> toWire() {
            return offered.stream().map(Tool::toWire).toList();
        }

        /**
         * Returns the grammar of the whole response, given the grammar of its text.
         *
         * @param adjusted receives {@code tools} if schemas were left out to make it fit
         * @throws InvalidRequestException if it is too large, or a strict schema is unsupported
         */
        public String grammar(String textGrammar, List<String> adjusted) {
            ToolGrammar.Result result =
                    fitting(textGrammar)
                            .orElseThrow(() ->
                                    new InvalidRequestException(
                                            "tools",
                                            "tools produce too large a grammar; offer fewer or simpler tools."));
            if (result.reduced()) {
                adjusted.add("tools");
            }
            return result.grammar();
        }

        private Optional<ToolGrammar.Result> fitting(String textGrammar) {
            if (offered.isEmpty()) {
                return Optional.of(new ToolGrammar.Result(textGrammar, false));
            }
            if (forced.isEmpty() && textGrammar.isEmpty()) {
                return Optional.of(ToolGrammar.withFreeText(offered, parallel));
            }
            return forced.isEmpty()
                    ? ToolGrammar.of(offered, parallel, textGrammar)
                    : ToolGrammar.of(forced, parallel, "");
        }
    }

    private ToolReader() {}

    /**
     * Parses a request's tool settings.
     *
     * @throws InvalidRequestException for the first error found
     */
    public static Tools read(JsonFields fields) {
        List<Tool> tools = readTools(fields.get("tools"));
        boolean parallel = fields.flag("parallel_tool_calls", true);
        JsonNode choice = fields.get("tool_choice");
        if (choice == null || JsonFields.isEmpty(choice)) {
            return new Tools(tools, List.of(), parallel);
        }
        String kind = choice.path("type").asString("");
        return switch (kind) {
            case "function" -> new Tools(tools, List.of(findNamed(choice, tools)), parallel);
            case "allowed_tools" -> {
                JsonNode allowed = choice.path(kind);
                List<Tool> allowedTools =
                        allowed.path("tools")
                                .valueStream()
                                .map(item -> findNamed(item, tools))
                                .distinct()
                                .toList();
                yield forMode(allowed.path("mode").asString(""), allowedTools, parallel);
            }
            default -> forMode(choice.asString(kind), tools, parallel);
        };
    }

    /** Some clients wrap the mode in an object, and some send "any" for "required". */
    private static Tools forMode(String mode, List<Tool> tools, boolean parallel) {
        return switch (mode) {
            case "none" -> new Tools(List.of(), List.of(), parallel);
            case "auto" -> new Tools(tools, List.of(), parallel);
            case "required", "any" -> new Tools(tools, requireNonEmpty(tools), parallel);
            default -> throw invalidChoice();
        };
    }

    private static List<Tool> requireNonEmpty(List<Tool> tools) {
        if (tools.isEmpty()) {
            throw new InvalidRequestException(
                    "tool_choice", "tool_choice asks for a call, but tools offers no function.");
        }
        return tools;
    }

    private static Tool findNamed(JsonNode choice, List<Tool> tools) {
        JsonNode name = (choice.has("function") ? choice.get("function") : choice).path("name");
        if (!name.isString()) {
            throw invalidChoice();
        }
        return tools.stream()
                .filter(tool -> tool.name().equals(name.stringValue()))
                .findFirst()
                .orElseThrow(() ->
                        new InvalidRequestException(
                                "tool_choice",
                                "tool_choice names a function that is not in tools."));
    }

    private static InvalidRequestException invalidChoice() {
        return new InvalidRequestException(
                "tool_choice",
                "tool_choice must be none, auto, required, allowed_tools, or"
                        + " {\"type\":\"function\",\"function\":{\"name\":\"…\"}}.");
    }

    private static List<Tool> readTools(@Nullable JsonNode node) {
        if (node == null || JsonFields.isEmpty(node)) {
            return List.of();
        }
        if (!node.isArray() || node.size() > Limits.MAX_TOOLS) {
            throw new InvalidRequestException(
                    "tools",
                    "tools must be an array of at most %d functions.".formatted(Limits.MAX_TOOLS));
        }
        Map<String, Tool> tools = new LinkedHashMap<>();
        for (int i = 0; i < node.size(); i++) {
            if (isNonFunction(node.get(i))) {
                continue;
            }
            Tool tool = readTool(node.get(i), "tools[" + i + "]");
            // An agent that reaches one MCP server in two ways lists its tools twice.
            Tool earlier = tools.putIfAbsent(tool.name(), tool);
            if (earlier != null
                    && !(earlier.toWire().equals(tool.toWire())
                            && earlier.strict() == tool.strict())) {
                throw new InvalidRequestException(
                        tool.path() + ".name",
                        tool.path() + ".name duplicates an earlier tool's name.");
            }
        }
        return List.copyOf(tools.values());
    }

    /** True if the request offers tools that are not functions; those are dropped. */
    static boolean hasDroppedTools(JsonFields fields) {
        JsonNode tools = fields.get("tools");
        return tools != null && tools.valueStream().anyMatch(ToolReader::isNonFunction);
    }

    /** True for a provider's built-in tool, such as web search. */
    private static boolean isNonFunction(JsonNode tool) {
        String type = tool.path("type").asString("");
        return !type.isEmpty() && !type.equals("function");
    }

    private static Tool readTool(JsonNode node, String path) {
        if (!node.path("type").asString("").equals("function") && !node.has("function")) {
            throw new InvalidRequestException(path + ".type", path + ".type must be function.");
        }
        boolean flat = node.path("name").isString(); // as in /v1/responses
        String functionPath = flat ? path : path + ".function";
        if (!((flat ? node : node.get("function")) instanceof ObjectNode object)) {
            throw new InvalidRequestException(
                    functionPath, functionPath + " must be an object with a name.");
        }
        String name = object.path("name").isString() ? object.get("name").stringValue() : "";
        checkName(name, functionPath);
        JsonFields fields = new JsonFields(object);
        JsonNode description = fields.get("description");
        JsonNode strict = fields.get("strict");
        if (strict != null && !strict.isBoolean()) {
            throw new InvalidRequestException(
                    functionPath + ".strict", functionPath + ".strict must be true or false.");
        }
        return new Tool(
                functionPath,
                name,
                description == null
                        ? ""
                        : JsonFields.text(description, functionPath + ".description"),
                parameters(fields.get("parameters"), functionPath + ".parameters"),
                strict != null && strict.booleanValue());
    }

    static boolean isValidName(String name) {
        return NAME_PATTERN.matcher(name).matches();
    }

    /** Rejects an invalid tool name. */
    static void checkName(String name, String path) {
        if (!isValidName(name)) {
            throw new InvalidRequestException(
                    path + ".name",
                    path
                            + ".name must have 1 to %d letters, digits, underscores, hyphens, dots, slashes, and colons before a letter."
                                    .formatted(Limits.MAX_TOOL_NAME));
        }
    }

    /** Returns the schema of a tool's arguments; null if it has none. */
    static @Nullable ObjectNode parameters(@Nullable JsonNode node, String path) {
        if (node == null || (node.isArray() && node.isEmpty())) {
            return null;
        }
        if (node instanceof ObjectNode object) {
            JsonNode type = object.path("type");
            if (type.isMissingNode()
                    ? object.propertyNames().stream().anyMatch(TYPE_KEYWORDS::contains)
                    : type.asString("").equals("object")) {
                return object;
            }
            // Ollama's Go client sends an empty type, and Google's SDKs write it in capitals.
            if (type.asString("").matches("(?i)(object)?")) {
                return object.deepCopy().put("type", "object");
            }
        }
        throw new InvalidRequestException(path, path + " must be the JSON schema of an object.");
    }
}
