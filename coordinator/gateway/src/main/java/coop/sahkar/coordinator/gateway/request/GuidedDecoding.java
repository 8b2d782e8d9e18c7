package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.grammar.JsonRules;
import coop.sahkar.coordinator.gateway.grammar.PatternGrammar;
import coop.sahkar.coordinator.gateway.grammar.SchemaGrammar;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import tools.jackson.databind.JsonNode;

/**
 * An output constraint from the fields that llama-server, vLLM and SGLang offer besides {@code
 * response_format}.
 *
 * @param field the request field that specifies it
 * @param grammar the GBNF that constrains the output
 */
public record GuidedDecoding(String field, String grammar) {
    /** vLLM's newer field: an object with one constraint and vLLM's own settings. */
    private static final String STRUCTURED_OUTPUTS = "structured_outputs";

    private static final Map<String, String> KIND_BY_FIELD =
            new TreeMap<>(
                    Map.of(
                            "grammar", "grammar",
                            "ebnf", "grammar",
                            "regex", "regex",
                            "guided_choice", "choice",
                            "guided_grammar", "grammar",
                            "guided_json", "json",
                            "guided_regex", "regex"));

    public static List<String> fieldNames() {
        List<String> names = new ArrayList<>(KIND_BY_FIELD.keySet());
        names.add(STRUCTURED_OUTPUTS);
        return names;
    }

    /** Returns all constraints in a request, ignoring empty ones. */
    static List<GuidedDecoding> readAll(JsonFields fields) {
        List<GuidedDecoding> constraints = new ArrayList<>();
        for (Map.Entry<String, String> entry : KIND_BY_FIELD.entrySet()) {
            JsonNode value = fields.get(entry.getKey());
            if (value != null) {
                constraints.add(of(entry.getKey(), entry.getValue(), value, entry.getKey()));
            }
        }
        JsonFields outputs = fields.nested(STRUCTURED_OUTPUTS);
        if (outputs != null) {
            for (String kind :
                    List.of(
                            "json",
                            "regex",
                            "choice",
                            "grammar",
                            "json_object",
                            "structural_tag")) {
                JsonNode value = outputs.get(kind);
                if (value != null) {
                    constraints.add(
                            of(STRUCTURED_OUTPUTS, kind, value, STRUCTURED_OUTPUTS + "." + kind));
                }
            }
        }
        constraints.removeIf(constraint -> constraint.grammar.isEmpty());
        return constraints;
    }

    private static GuidedDecoding of(String field, String kind, JsonNode value, String path) {
        String grammar =
                switch (kind) {
                    case "json" -> schemaGrammar(value, path);
                    case "json_object" -> value.asBoolean(false) ? SchemaGrammar.anyObject() : "";
                    case "regex" -> regexGrammar(JsonFields.text(value, path), path);
                    case "choice" -> choiceGrammar(value, path);
                    case "grammar" ->
                            ResponseFormat.validateGrammar(JsonFields.text(value, path), path);
                    default -> throw new InvalidRequestException(path, path + " is not supported.");
                };
        return new GuidedDecoding(field, grammar);
    }

    /** Returns the grammar for a JSON schema, which some callers send as a string. */
    static String schemaGrammar(JsonNode schema, String path) {
        return SchemaGrammar.of(
                schema.isString()
                        ? GrpcResponseFormat.parseSchema(JsonFields.text(schema, path), path)
                        : schema,
                path);
    }

    private static String regexGrammar(String pattern, String path) {
        return pattern.isEmpty() ? "" : "root ::= " + PatternGrammar.ofText(pattern, path) + "\n";
    }

    private static String choiceGrammar(JsonNode choices, String path) {
        if (!choices.isArray()) {
            throw new InvalidRequestException(path, path + " must be an array of strings.");
        }
        List<String> literals = new ArrayList<>();
        for (JsonNode choice : choices) {
            literals.add(JsonRules.literal(JsonFields.text(choice, path)));
        }
        return literals.isEmpty() ? "" : "root ::= " + String.join(" | ", literals) + "\n";
    }
}
