package coop.sahkar.coordinator.gateway;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A JSON schema without what {@link SchemaGrammar} cannot hold to. One odd word in it, such as the
 * {@code uniqueItems} that Pydantic writes of a set, then costs no more than that word. One of
 * these does for all schemas of a request.
 */
final class SchemaRelaxer {
    /** Each says all there is to say of a value. */
    private static final List<String> ALONE = List.of("const", "enum", "$ref");

    private static final List<String> DEFINITIONS = List.of("$defs", "definitions");
    private static final List<String> ALTERNATIVES = List.of("anyOf", "oneOf", "allOf");

    /** What is said of the parts of a value. */
    private static final List<String> PARTS =
            List.of("properties", "items", "prefixItems", "additionalProperties", "propertyNames");

    private static final List<String> BOUNDS =
            List.of(
                    "minItems",
                    "maxItems",
                    "format",
                    "pattern",
                    "minLength",
                    "maxLength",
                    "minimum",
                    "maximum",
                    "exclusiveMinimum",
                    "exclusiveMaximum");

    private static final JsonNode OBJECT = Json.text("object");

    /** Bounds that may still be tried: what comes behind that many is left out. */
    private int trials = GatewayLimits.MAX_SCHEMA_RULES;

    /** A grammar for what is left of a schema; empty if that is nothing. */
    String grammar(ObjectNode schema, String at) {
        ObjectNode loose = of(schema, null);
        try {
            return loose.isEmpty() ? "" : SchemaGrammar.of(loose, at);
        } catch (InvalidRequestException impossible) {
            return "";
        }
    }

    /** The schema of a function's arguments, which are an object. */
    ObjectNode ofArguments(ObjectNode schema) {
        return of(schema, OBJECT);
    }

    /**
     * What a grammar can hold to of a schema.
     *
     * @param type of the value, if the schema has none
     */
    private ObjectNode of(ObjectNode schema, @Nullable JsonNode type) {
        ObjectNode loose = Json.object();
        DEFINITIONS.forEach(word -> copy(word, schema, loose));
        for (String word : ALONE) {
            if (schema.has(word)) {
                loose.set(word, schema.get(word));
                return loose;
            }
        }
        boolean map = schema.has("additionalProperties") || schema.has("propertyNames");
        JsonNode told = schema.has("type") ? schema.get("type") : map ? OBJECT : type;
        if (PARTS.stream().noneMatch(schema::has)) {
            for (String word : ALTERNATIVES) {
                if (schema.path(word).isArray()
                        && (!word.equals("allOf") || schema.get(word).size() == 1)) {
                    loose.set(word, each(schema.get(word), told));
                    return loose;
                }
            }
        }
        bound(schema, told, loose);
        PARTS.forEach(word -> copy(word, schema, loose));
        ArrayNode required = Json.array();
        for (JsonNode name : schema.path("required")) {
            if (schema.path("properties").has(name.asString(""))
                    || loose.path("additionalProperties").isObject()) {
                required.add(name);
            }
        }
        if (!required.isEmpty()) {
            loose.set("required", required);
        }
        return loose;
    }

    /** Puts in what bounds a value, word for word as far as that is possible. */
    private void bound(ObjectNode schema, @Nullable JsonNode type, ObjectNode loose) {
        ObjectNode bounded = Json.object();
        if (type != null) {
            bounded.set("type", type);
        }
        for (String word : BOUNDS) {
            if (schema.has(word) && trials-- > 0) {
                bounded.set(word, schema.get(word));
                try {
                    SchemaGrammar.of(bounded, "");
                } catch (InvalidRequestException impossible) {
                    bounded.remove(word);
                }
            }
        }
        loose.setAll(bounded);
    }

    /** Copies a word that holds schemas: one, a list of them, or some by their names. */
    private void copy(String word, ObjectNode from, ObjectNode to) {
        JsonNode value = from.get(word);
        if (value instanceof ObjectNode object) {
            boolean named = word.equals("properties") || DEFINITIONS.contains(word);
            to.set(word, named ? byName(object) : of(object, null));
        } else if (value != null) {
            to.set(word, value.isArray() ? each(value, null) : value);
        }
    }

    private ObjectNode byName(ObjectNode schemas) {
        ObjectNode loose = Json.object();
        for (Map.Entry<String, JsonNode> one : schemas.properties()) {
            loose.set(one.getKey(), any(one.getValue(), null));
        }
        return loose;
    }

    private ArrayNode each(JsonNode schemas, @Nullable JsonNode type) {
        ArrayNode loose = Json.array();
        schemas.forEach(one -> loose.add(any(one, type)));
        return loose;
    }

    private JsonNode any(JsonNode schema, @Nullable JsonNode type) {
        return schema instanceof ObjectNode object ? of(object, type) : schema;
    }
}
