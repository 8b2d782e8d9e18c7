package coop.sahkar.coordinator.gateway;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import tools.jackson.databind.JsonNode;

/**
 * A form of the answer, as llama-server, vLLM and SGLang let their callers ask for it beside {@code
 * response_format}.
 *
 * @param name the request's field that asks for it
 * @param grammar what the answer is held to
 */
record GuidedDecoding(String name, String grammar) {
    /** vLLM's newer field: an object of one of the kinds below, and settings of its own. */
    private static final String OUTPUTS = "structured_outputs";

    private static final Map<String, String> KINDS =
            new TreeMap<>(
                    Map.of(
                            "grammar", "grammar",
                            "ebnf", "grammar",
                            "regex", "regex",
                            "guided_choice", "choice",
                            "guided_grammar", "grammar",
                            "guided_json", "json",
                            "guided_regex", "regex"));

    /** The fields that are read here. */
    static List<String> names() {
        List<String> names = new ArrayList<>(KINDS.keySet());
        names.add(OUTPUTS);
        return names;
    }

    /** All that a request asks for; what is empty asks for nothing. */
    static List<GuidedDecoding> all(JsonFields fields) {
        List<GuidedDecoding> all = new ArrayList<>();
        for (Map.Entry<String, String> known : KINDS.entrySet()) {
            JsonNode value = fields.get(known.getKey());
            if (value != null) {
                all.add(of(known.getKey(), known.getValue(), value, known.getKey()));
            }
        }
        JsonFields outputs = fields.inner(OUTPUTS);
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
                    all.add(of(OUTPUTS, kind, value, OUTPUTS + "." + kind));
                }
            }
        }
        all.removeIf(form -> form.grammar.isEmpty());
        return all;
    }

    private static GuidedDecoding of(String name, String kind, JsonNode value, String at) {
        String grammar =
                switch (kind) {
                    case "json" -> schema(value, at);
                    case "json_object" -> value.asBoolean(false) ? SchemaGrammar.anyObject() : "";
                    case "regex" -> pattern(JsonFields.text(value, at), at);
                    case "choice" -> choice(value, at);
                    case "grammar" -> ResponseFormat.checked(JsonFields.text(value, at), at);
                    default -> throw new InvalidRequestException(at, at + " is not supported.");
                };
        return new GuidedDecoding(name, grammar);
    }

    /** Of a JSON schema, which some callers send as text. */
    static String schema(JsonNode schema, String at) {
        return SchemaGrammar.of(
                schema.isString()
                        ? GrpcResponseFormat.object(JsonFields.text(schema, at), at)
                        : schema,
                at);
    }

    private static String pattern(String pattern, String at) {
        return pattern.isEmpty() ? "" : "root ::= " + PatternGrammar.ofText(pattern, at) + "\n";
    }

    private static String choice(JsonNode choices, String at) {
        if (!choices.isArray()) {
            throw new InvalidRequestException(at, at + " must be an array of texts.");
        }
        List<String> texts = new ArrayList<>();
        for (JsonNode choice : choices) {
            texts.add(JsonRules.literal(JsonFields.text(choice, at)));
        }
        return texts.isEmpty() ? "" : "root ::= " + String.join(" | ", texts) + "\n";
    }
}
