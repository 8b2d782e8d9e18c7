package coop.sahkar.worker.prompt;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The argument types from a tool's JSON schema, for models that write strings and numbers without
 * distinguishing them.
 */
final class ToolArgumentTypes {
    private static final String STRING = "string";
    private static final List<String> ALTERNATIVES = List.of("anyOf", "oneOf");

    private final Map<?, ?> schemas;

    ToolArgumentTypes(Tool tool) {
        Object schema = TemplateValues.parse(tool.parameters());
        this.schemas =
                schema instanceof Map<?, ?> map
                                && map.get("properties") instanceof Map<?, ?> properties
                        ? properties
                        : Map.of();
    }

    private ToolArgumentTypes(Map<?, ?> schemas) {
        this.schemas = schemas;
    }

    /** The types within an argument: of its properties, and of its items as if they were one. */
    ToolArgumentTypes ofMembers(String key) {
        Map<Object, Object> members = new HashMap<>();
        collectMembers(schemas.get(key), members);
        return new ToolArgumentTypes(members);
    }

    private static void collectMembers(@Nullable Object value, Map<Object, Object> members) {
        if (!(value instanceof Map<?, ?> schema)) {
            return;
        }
        if (schema.get("properties") instanceof Map<?, ?> properties) {
            members.putAll(properties);
        }
        if (schema.get("items") instanceof Map<?, ?> items) {
            members.put(XmlArgumentParser.ITEM, items);
        }
        for (String keyword : ALTERNATIVES) {
            if (schema.get(keyword) instanceof List<?> alternatives) {
                alternatives.forEach(alternative -> collectMembers(alternative, members));
            }
        }
    }

    /** True if the argument is always a string, whatever it looks like. */
    boolean isString(String key) {
        return types(key).equals(Set.of(STRING));
    }

    /**
     * Converts an argument to JSON: as a literal if the schema allows its type, otherwise a string.
     */
    String toJson(String key, String raw) {
        Set<String> types = types(key);
        for (String json : List.of(raw, CodeArgumentParser.valueToJson(raw))) {
            String type = jsonType(json);
            if (!type.equals(STRING) && (types.isEmpty() || types.contains(type))) {
                return json.strip();
            }
        }
        return TemplateValues.json(raw);
    }

    /** The JSON type of a value; invalid JSON counts as a string. */
    private static String jsonType(String json) {
        return switch (TemplateValues.parse(json)) {
            case Boolean _ -> "boolean";
            case Number _ -> "number";
            case List<?> _ -> "array";
            case Map<?, ?> _ -> "object";
            default -> json.strip().equals("null") ? "null" : STRING;
        };
    }

    /** The types that an argument may have; empty if the schema does not specify any. */
    Set<String> types(String key) {
        Set<String> types = new HashSet<>();
        if (schemas.get(key) instanceof Map<?, ?> schema) {
            collectTypes(schema, types);
        }
        return types;
    }

    private static void collectTypes(Map<?, ?> schema, Set<String> types) {
        switch (schema.get("type")) {
            case String type -> types.add(type.equals("integer") ? "number" : type);
            case List<?> typeList ->
                    typeList.forEach(type -> collectTypes(Map.of("type", type), types));
            case null, default -> {}
        }
        for (String keyword : ALTERNATIVES) {
            if (schema.get(keyword) instanceof List<?> schemas) {
                for (Object alternative : schemas) {
                    if (alternative instanceof Map<?, ?> map) {
                        collectTypes(map, types);
                    }
                }
            }
        }
        if (types.isEmpty() && schema.get("enum") instanceof List<?> values) {
            values.forEach(value -> types.add(jsonType(TemplateValues.json(value))));
        }
    }
}
