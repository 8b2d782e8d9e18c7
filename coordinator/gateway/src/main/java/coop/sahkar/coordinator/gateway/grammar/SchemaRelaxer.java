package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Removes from a JSON schema the keywords that {@link SchemaGrammar} cannot enforce. An unsupported
 * keyword, such as the {@code uniqueItems} that Pydantic emits for a set, then loses only that
 * constraint. Use one instance for all schemas of a request.
 */
public final class SchemaRelaxer {
    /** Keywords that fully describe a value by themselves. */
    private static final List<String> STANDALONE_KEYWORDS = List.of("const", "enum", "$ref");

    private static final List<String> DEFINITIONS = List.of("$defs", "definitions");
    private static final List<String> ALTERNATIVES = List.of("anyOf", "oneOf", "allOf");

    /** Keywords that describe the members of a value. */
    private static final List<String> SUBSCHEMA_KEYWORDS =
            List.of("properties", "items", "prefixItems", "additionalProperties", "propertyNames");

    private static final List<String> CONSTRAINT_KEYWORDS =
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

    private static final JsonNode OBJECT = Json.stringNode("object");

    /** How many more constraints may be tested; any beyond that are dropped. */
    private int trialsLeft = GatewayLimits.MAX_SCHEMA_RULES;

    /** Returns the grammar of the relaxed schema; empty if nothing enforceable remains. */
    public String grammar(ObjectNode schema, String path) {
        ObjectNode relaxed = relax(schema, null);
        try {
            return relaxed.isEmpty() ? "" : SchemaGrammar.of(relaxed, path);
        } catch (InvalidRequestException unsupported) {
            return "";
        }
    }

    /** Relaxes the schema of a tool's arguments, which must be an object. */
    ObjectNode relaxArguments(ObjectNode schema) {
        return relax(schema, OBJECT);
    }

    /**
     * Returns the enforceable part of a schema.
     *
     * @param type the value's type if the schema has none
     */
    private ObjectNode relax(ObjectNode schema, @Nullable JsonNode type) {
        ObjectNode relaxed = Json.object();
        DEFINITIONS.forEach(keyword -> copy(keyword, schema, relaxed));
        for (String keyword : STANDALONE_KEYWORDS) {
            if (schema.has(keyword)) {
                relaxed.set(keyword, schema.get(keyword));
                return relaxed;
            }
        }
        boolean isMap = schema.has("additionalProperties") || schema.has("propertyNames");
        JsonNode effectiveType = schema.has("type") ? schema.get("type") : isMap ? OBJECT : type;
        if (SUBSCHEMA_KEYWORDS.stream().noneMatch(schema::has)) {
            for (String keyword : ALTERNATIVES) {
                if (schema.path(keyword).isArray()
                        && (!keyword.equals("allOf") || schema.get(keyword).size() == 1)) {
                    relaxed.set(keyword, relaxEach(schema.get(keyword), effectiveType));
                    return relaxed;
                }
            }
        }
        addConstraints(schema, effectiveType, relaxed);
        SUBSCHEMA_KEYWORDS.forEach(keyword -> copy(keyword, schema, relaxed));
        ArrayNode required = Json.array();
        for (JsonNode name : schema.path("required")) {
            if (schema.path("properties").has(name.asString(""))
                    || relaxed.path("additionalProperties").isObject()) {
                required.add(name);
            }
        }
        if (!required.isEmpty()) {
            relaxed.set("required", required);
        }
        return relaxed;
    }

    /** Adds each constraint keyword that a grammar can enforce. */
    private void addConstraints(ObjectNode schema, @Nullable JsonNode type, ObjectNode relaxed) {
        ObjectNode constraints = Json.object();
        if (type != null) {
            constraints.set("type", type);
        }
        for (String keyword : CONSTRAINT_KEYWORDS) {
            if (schema.has(keyword) && trialsLeft-- > 0) {
                constraints.set(keyword, schema.get(keyword));
                try {
                    SchemaGrammar.of(constraints, "");
                } catch (InvalidRequestException unsupported) {
                    constraints.remove(keyword);
                }
            }
        }
        relaxed.setAll(constraints);
    }

    /**
     * Relaxes and copies a keyword whose value is a schema, a list of schemas or a map of schemas.
     */
    private void copy(String keyword, ObjectNode from, ObjectNode to) {
        JsonNode value = from.get(keyword);
        if (value instanceof ObjectNode object) {
            boolean isKeyed = keyword.equals("properties") || DEFINITIONS.contains(keyword);
            to.set(keyword, isKeyed ? relaxValues(object) : relax(object, null));
        } else if (value != null) {
            to.set(keyword, value.isArray() ? relaxEach(value, null) : value);
        }
    }

    private ObjectNode relaxValues(ObjectNode schemas) {
        ObjectNode relaxed = Json.object();
        for (Map.Entry<String, JsonNode> item : schemas.properties()) {
            relaxed.set(item.getKey(), relaxNode(item.getValue(), null));
        }
        return relaxed;
    }

    private ArrayNode relaxEach(JsonNode schemas, @Nullable JsonNode type) {
        ArrayNode relaxed = Json.array();
        schemas.forEach(item -> relaxed.add(relaxNode(item, type)));
        return relaxed;
    }

    private JsonNode relaxNode(JsonNode schema, @Nullable JsonNode type) {
        return schema instanceof ObjectNode object ? relax(object, type) : schema;
    }
}
