package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.ChatTool;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads {@code tools}, {@code tool_choice} and {@code parallel_tool_calls}. */
final class ToolReader {
    private static final Pattern NAME = Pattern.compile(Limits.TOOL_NAME);

    /** Words of a schema that may say that it is one of an object. */
    private static final Set<String> SAY_TYPE = Set.of("type", "$ref", "anyOf", "oneOf", "allOf");

    /**
     * What a request says of functions.
     *
     * @param offered to the model; none if it is to call none
     * @param forced those of which it must call one; none if it need not
     * @param parallel whether it may call several at once
     */
    record Tools(List<Tool> offered, List<Tool> forced, boolean parallel) {
        /** What is taken for a call in the answer; null if nothing is. */
        @Nullable CallRules rules() {
            if (offered.isEmpty()) {
                return null;
            }
            Set<String> names = new LinkedHashSet<>();
            offered.forEach(tool -> names.add(tool.name()));
            return new CallRules(names, parallel);
        }

        /** The functions on offer, as heads are told. */
        List<ChatTool> toWire() {
            return offered.stream().map(Tool::toWire).toList();
        }

        /** The grammar of the answer, given that of its text. */
        String grammar(String form) {
            if (offered.isEmpty()) {
                return form;
            }
            if (forced.isEmpty() && form.isEmpty()) {
                return ToolGrammar.free(offered, parallel);
            }
            return forced.isEmpty()
                    ? ToolGrammar.of(offered, parallel, form)
                    : ToolGrammar.of(forced, parallel, "");
        }
    }

    /**
     * One function.
     *
     * @param at its place in the request
     * @param parameters JSON schema of its arguments; null: it takes none
     * @param strict whether the arguments must follow the schema to the letter
     */
    record Tool(
            String at,
            String name,
            String description,
            @Nullable ObjectNode parameters,
            boolean strict) {
        ChatTool toWire() {
            return ChatTool.newBuilder()
                    .setName(name)
                    .setDescription(description)
                    .setParameters(parameters == null ? "" : Json.written(parameters))
                    .build();
        }
    }

    private ToolReader() {}

    /**
     * Reads a request's functions.
     *
     * @throws InvalidRequestException for the first fault found
     */
    static Tools read(JsonFields fields) {
        List<Tool> tools = tools(fields.get("tools"));
        boolean parallel = fields.flag("parallel_tool_calls", true);
        JsonNode choice = fields.get("tool_choice");
        if (choice == null) {
            return new Tools(tools, List.of(), parallel);
        }
        String kind = choice.path("type").asString("");
        return switch (kind) {
            case "function" -> new Tools(tools, List.of(named(choice, tools)), parallel);
            case "allowed_tools" -> {
                JsonNode allowed = choice.path(kind);
                List<Tool> some =
                        allowed.path("tools")
                                .valueStream()
                                .map(one -> named(one, tools))
                                .distinct()
                                .toList();
                yield chosen(allowed.path("mode").asString(""), some, parallel);
            }
            default -> chosen(choice.asString(kind), tools, parallel);
        };
    }

    /** Some tools write the word into an object, and some say "any" for "required". */
    private static Tools chosen(String word, List<Tool> tools, boolean parallel) {
        return switch (word) {
            case "none" -> new Tools(List.of(), List.of(), parallel);
            case "auto" -> new Tools(tools, List.of(), parallel);
            case "required", "any" -> new Tools(tools, atLeastOne(tools), parallel);
            default -> throw wrongChoice();
        };
    }

    private static List<Tool> atLeastOne(List<Tool> tools) {
        if (tools.isEmpty()) {
            throw new InvalidRequestException(
                    "tool_choice", "tool_choice asks for a call, but tools offers no function.");
        }
        return tools;
    }

    private static Tool named(JsonNode choice, List<Tool> tools) {
        JsonNode name = (choice.has("function") ? choice.get("function") : choice).path("name");
        if (!name.isString()) {
            throw wrongChoice();
        }
        return tools.stream()
                .filter(tool -> tool.name().equals(name.stringValue()))
                .findFirst()
                .orElseThrow(() ->
                        new InvalidRequestException(
                                "tool_choice", "tool_choice names a function that tools lacks."));
    }

    private static InvalidRequestException wrongChoice() {
        return new InvalidRequestException(
                "tool_choice",
                "tool_choice must be none, auto, required, allowed_tools, or"
                        + " {\"type\":\"function\",\"function\":{\"name\":\"…\"}}.");
    }

    private static List<Tool> tools(@Nullable JsonNode node) {
        if (node == null) {
            return List.of();
        }
        if (!node.isArray() || node.size() > Limits.MAX_TOOLS) {
            throw new InvalidRequestException(
                    "tools",
                    "tools must be an array of at most %d functions.".formatted(Limits.MAX_TOOLS));
        }
        List<Tool> tools = new ArrayList<>();
        Set<String> names = new LinkedHashSet<>();
        for (int i = 0; i < node.size(); i++) {
            if (isOther(node.get(i))) {
                continue;
            }
            Tool tool = tool(node.get(i), "tools[" + i + "]");
            if (!names.add(tool.name())) {
                throw new InvalidRequestException(
                        tool.at() + ".name", tool.at() + ".name is that of an earlier function.");
            }
            tools.add(tool);
        }
        return tools;
    }

    /** Whether some of what is offered is no function, and left out. */
    static boolean isLacking(JsonFields fields) {
        JsonNode tools = fields.get("tools");
        return tools != null && tools.valueStream().anyMatch(ToolReader::isOther);
    }

    /** A tool of a kind that other services have, such as a search. */
    private static boolean isOther(JsonNode tool) {
        String type = tool.path("type").asString("");
        return !type.isEmpty() && !type.equals("function");
    }

    private static Tool tool(JsonNode node, String at) {
        if (!node.path("type").asString("").equals("function") && !node.has("function")) {
            throw new InvalidRequestException(at + ".type", at + ".type must be function.");
        }
        boolean flat = node.path("name").isString(); // as in /v1/responses
        String place = flat ? at : at + ".function";
        if (!((flat ? node : node.get("function")) instanceof ObjectNode object)) {
            throw new InvalidRequestException(place, place + " must be an object with a name.");
        }
        String name = object.path("name").isString() ? object.get("name").stringValue() : "";
        checkName(name, place);
        JsonFields fields = new JsonFields(object);
        JsonNode description = fields.get("description");
        JsonNode strict = fields.get("strict");
        if (strict != null && !strict.isBoolean()) {
            throw new InvalidRequestException(
                    place + ".strict", place + ".strict must be true or false.");
        }
        return new Tool(
                place,
                name,
                description == null ? "" : JsonFields.text(description, place + ".description"),
                parameters(fields.get("parameters"), place + ".parameters"),
                strict != null && strict.booleanValue());
    }

    /** Refuses what cannot be a function's name. */
    static void checkName(String name, String at) {
        if (!NAME.matcher(name).matches()) {
            throw new InvalidRequestException(
                    at + ".name",
                    at
                            + ".name must have 1 to %d letters, digits, underscores, hyphens, dots and slashes."
                                    .formatted(Limits.MAX_TOOL_NAME));
        }
    }

    /** The schema of a function's arguments; null for none. */
    static @Nullable ObjectNode parameters(@Nullable JsonNode node, String at) {
        if (node == null) {
            return null;
        }
        if (node instanceof ObjectNode object
                && object.path("type").asString("object").equals("object")) {
            boolean said = object.propertyNames().stream().anyMatch(SAY_TYPE::contains);
            return said ? object : object.deepCopy().put("type", "object");
        }
        throw new InvalidRequestException(at, at + " must be the JSON schema of an object.");
    }
}
