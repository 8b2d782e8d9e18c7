package coop.sahkar.worker.external.api;

import java.util.Map;
import java.util.Set;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/**
 * The JSON schemas that Ollama enforces. It ignores other keywords without an error, and a {@code
 * pattern} with a lookahead, as in Zod's email addresses, crashes version 0.24.
 */
final class OllamaSchemas {
    private static final Set<String> FORMATS = Set.of("date", "time", "date-time", "uuid");

    /** Its grammars repeat a rule at most 2,000 times. */
    private static final int MAX_REPETITIONS = 1_000;

    private OllamaSchemas() {}

    static boolean isEnforced(String schema) {
        try {
            return isEnforced(EngineHttp.JSON.readTree(schema));
        } catch (JacksonException _) {
            return false;
        }
    }

    private static boolean isEnforced(JsonNode schema) {
        return schema.isObject()
                && schema.properties().stream().allMatch(keyword -> isEnforced(keyword, schema));
    }

    private static boolean isEnforced(Map.Entry<String, JsonNode> keyword, JsonNode schema) {
        JsonNode value = keyword.getValue();
        return switch (keyword.getKey()) {
            case "type", "required", "enum", "const" -> true;
            case "$schema", "$comment", "title", "description", "default", "examples" -> true;
            case "properties", "$defs", "definitions", "prefixItems", "anyOf", "oneOf" ->
                    value.valueStream().allMatch(OllamaSchemas::isEnforced);
            case "items" -> isEnforced(value);
            case "additionalProperties" -> value.isBoolean() || isEnforced(value);
            case "$ref" -> value.asString("").startsWith("#/");
            case "format" -> FORMATS.contains(value.asString(""));
            case "minItems", "maxItems", "minLength", "maxLength" ->
                    value.isInt() && value.asInt() <= MAX_REPETITIONS;
            case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum" ->
                    (value.isInt() || value.isLong())
                            && schema.path("type").asString("").equals("integer");
            default -> false;
        };
    }
}
