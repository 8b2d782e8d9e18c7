package coop.sahkar.coordinator.gateway;

import java.util.List;
import java.util.Map;
import java.util.Set;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Which keywords of JSON schemas a grammar can hold to, and which may stand together. */
final class SchemaKeywords {
    /** Constraints that no grammar of ours expresses. */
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

    /** Constraints that are honoured where they stand without one of {@link #ALONE}. */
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

    private static final List<String> ALONE =
            List.of("$ref", "const", "enum", "anyOf", "oneOf", "allOf");

    private SchemaKeywords() {}

    /**
     * Refuses a schema's first keyword that cannot be honoured.
     *
     * @throws InvalidRequestException naming it
     */
    static void check(ObjectNode schema, String at) {
        for (String word : UNSUPPORTED) {
            if (schema.has(word)) {
                throw new InvalidRequestException(
                        at + "." + word, "%s.%s is not supported.".formatted(at, word));
            }
        }
        int alone = 0;
        for (String word : ALONE) {
            alone += schema.has(word) ? 1 : 0;
        }
        boolean crowded =
                alone > 0 && schema.propertyNames().stream().anyMatch(CONSTRAINTS::contains);
        if (alone > 1 || crowded) {
            throw new InvalidRequestException(
                    at,
                    at
                            + " holds $ref, const, enum, anyOf, oneOf or allOf beside other constraints; that is"
                            + " not supported.");
        }
    }

    /**
     * An object's schema, where a map's keys are described as Zod does it; Pydantic writes {@code
     * patternProperties}.
     *
     * @throws InvalidRequestException if that describes more than the keys of a map
     */
    static JsonFields map(JsonFields fields, String at) {
        JsonNode patterns = fields.get("patternProperties");
        if (patterns == null) {
            return fields;
        }
        if (!patterns.isObject() || patterns.size() != 1 || fields.has("properties")) {
            throw new InvalidRequestException(
                    at + ".patternProperties",
                    at + ".patternProperties must hold one pattern, and no properties beside it.");
        }
        Map.Entry<String, JsonNode> only = patterns.properties().iterator().next();
        ObjectNode map = Json.object();
        map.setAll(fields.object());
        map.putObject("propertyNames").put("pattern", only.getKey());
        map.set("additionalProperties", only.getValue());
        return new JsonFields(map);
    }

    /**
     * Refuses constraints that stand without a type.
     *
     * @throws InvalidRequestException naming the first
     */
    static void requireUnbounded(ObjectNode schema, String at) {
        for (String word : schema.propertyNames()) {
            if (CONSTRAINTS.contains(word)) {
                throw new InvalidRequestException(
                        at + "." + word, "%s.%s needs a type beside it.".formatted(at, word));
            }
        }
    }

    /** Whether a value is of a JSON type. */
    static boolean is(JsonNode value, String type) {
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
