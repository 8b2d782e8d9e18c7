package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Checks which JSON Schema keywords a grammar can enforce, and which may be combined. */
final class SchemaKeywords {
    /** Constraints that the generated grammars cannot express. */
    private static final List<String> UNSUPPORTED =
            List.of(
                    "multipleOf",
                    "not",
                    "if",
                    "then",
                    "else",
                    "minProperties",
                    "maxProperties",
                    "uniqueItems",
                    "contains",
                    "minContains",
                    "maxContains",
                    "unevaluatedItems",
                    "unevaluatedProperties",
                    "dependentRequired",
                    "dependentSchemas",
                    "dependencies",
                    "contentEncoding",
                    "contentMediaType",
                    "$dynamicRef");

    /** Constraints that are enforced unless combined with a keyword of {@link #STANDALONE}. */
    private static final Set<String> CONSTRAINTS =
            Set.of(
                    "properties",
                    "required",
                    "additionalProperties",
                    "propertyNames",
                    "patternProperties",
                    "items",
                    "prefixItems",
                    "minItems",
                    "maxItems",
                    "minLength",
                    "maxLength",
                    "format",
                    "pattern",
                    "minimum",
                    "maximum",
                    "exclusiveMinimum",
                    "exclusiveMaximum");

    private static final List<String> STANDALONE =
            List.of("$ref", "const", "enum", "anyOf", "oneOf", "allOf");

    private SchemaKeywords() {}

    /**
     * Rejects unsupported keywords and combinations.
     *
     * @throws InvalidRequestException naming the first one
     */
    static void check(ObjectNode schema, String path) {
        for (String keyword : UNSUPPORTED) {
            if (schema.has(keyword)) {
                throw new InvalidRequestException(
                        path + "." + keyword, "%s.%s is not supported.".formatted(path, keyword));
            }
        }
        int standaloneCount = 0;
        for (String keyword : STANDALONE) {
            standaloneCount += schema.has(keyword) ? 1 : 0;
        }
        boolean mixedWithConstraints =
                standaloneCount > 0
                        && schema.propertyNames().stream().anyMatch(CONSTRAINTS::contains);
        if (standaloneCount > 1 || mixedWithConstraints) {
            throw new InvalidRequestException(
                    path,
                    path
                            + " combines $ref, const, enum, anyOf, oneOf or allOf with other constraints; that is"
                            + " not supported.");
        }
    }

    /**
     * Rewrites a map schema from Pydantic's {@code patternProperties} to Zod's {@code
     * propertyNames}.
     *
     * @throws InvalidRequestException if the schema describes more than a map with one key pattern
     */
    static JsonFields normalizeMap(JsonFields fields, String path) {
        JsonNode patterns = fields.get("patternProperties");
        if (patterns == null) {
            return fields;
        }
        if (!patterns.isObject() || patterns.size() != 1 || fields.has("properties")) {
            throw new InvalidRequestException(
                    path + ".patternProperties",
                    path
                            + ".patternProperties must hold one pattern, and no properties beside it.");
        }
        Map.Entry<String, JsonNode> entry = patterns.properties().iterator().next();
        ObjectNode map = Json.object();
        map.setAll(fields.object());
        map.putObject("propertyNames").put("pattern", entry.getKey());
        map.set("additionalProperties", entry.getValue());
        return new JsonFields(map);
    }

    /**
     * Rejects constraints in a schema that has no type.
     *
     * @throws InvalidRequestException naming the first one
     */
    static void requireNoConstraints(ObjectNode schema, String path) {
        for (String keyword : schema.propertyNames()) {
            if (CONSTRAINTS.contains(keyword)) {
                throw new InvalidRequestException(
                        path + "." + keyword,
                        "%s.%s needs a type beside it.".formatted(path, keyword));
            }
        }
    }

    static boolean hasType(JsonNode value, String type) {
        return switch (type) {
            case "object" -> value.isObject();
            case "array" -> value.isArray();
            case "string" -> value.isString();
            case "boolean" -> value.isBoolean();
            case "null" -> value.isNull();
            case "number" -> value.isNumber();
            case "integer" -> value.isIntegralNumber();
            default -> false;
        };
    }
}
