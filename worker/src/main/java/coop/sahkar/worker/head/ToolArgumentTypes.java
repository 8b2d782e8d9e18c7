package coop.sahkar.worker.head;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * What a function's schema says of its arguments, for models that write texts and numbers alike.
 */
final class ToolArgumentTypes {
    private static final String TEXT = "string";

    private final Map<?, ?> schemas;

    ToolArgumentTypes(Tool tool) {
        Object schema = TemplateValues.parsed(tool.parameters());
        this.schemas =
                schema instanceof Map<?, ?> map && map.get("properties") instanceof Map<?, ?> all
                        ? all
                        : Map.of();
    }

    /** Whether an argument is a text whatever it looks like. */
    boolean isText(String key) {
        return types(key).equals(Set.of(TEXT));
    }

    /** An argument in JSON: as it is if its type may be that, and else a text. */
    String json(String key, String written) {
        Set<String> types = types(key);
        for (String json : List.of(written, CodeArgumentParser.json(written))) {
            String type = type(json);
            if (!type.equals(TEXT) && (types.isEmpty() || types.contains(type))) {
                return json.strip();
            }
        }
        return TemplateValues.json(written);
    }

    /** The type of a value in JSON; what is no JSON is a text. */
    private static String type(String json) {
        return switch (TemplateValues.parsed(json)) {
            case Boolean _ -> "boolean";
            case Number _ -> "number";
            case List<?> _ -> "array";
            case Map<?, ?> _ -> "object";
            default -> json.strip().equals("null") ? "null" : TEXT;
        };
    }

    /** All that a value may be; empty if the schema does not say. */
    private Set<String> types(String key) {
        Set<String> types = new HashSet<>();
        if (schemas.get(key) instanceof Map<?, ?> schema) {
            add(schema, types);
        }
        return types;
    }

    private static void add(Map<?, ?> schema, Set<String> types) {
        switch (schema.get("type")) {
            case String type -> types.add(type.equals("integer") ? "number" : type);
            case List<?> several -> several.forEach(type -> add(Map.of("type", type), types));
            case null, default -> {}
        }
        for (String choice : List.of("anyOf", "oneOf")) {
            if (schema.get(choice) instanceof List<?> schemas) {
                for (Object one : schemas) {
                    if (one instanceof Map<?, ?> map) {
                        add(map, types);
                    }
                }
            }
        }
        if (types.isEmpty() && schema.get("enum") instanceof List<?> values) {
            values.forEach(value -> types.add(type(TemplateValues.json(value))));
        }
    }
}
