package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Grammar;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads {@code response_format}: what form the answer must have, as a grammar. */
final class ResponseFormat {
    static final String FIELD = "response_format";

    /** Comments, and literals, in which they cannot stand. */
    private static final Pattern COMMENTS =
            Pattern.compile("(\"(?:\\\\.|[^\"\\\\])*+\"|\\[(?:\\\\.|[^\\]\\\\])*+\\])|#[^\\n]*");

    private ResponseFormat() {}

    /**
     * The grammar for a format.
     *
     * @param hints gets the field's name if some of its schema has no effect
     * @return empty if any text will do
     * @throws InvalidRequestException naming what cannot be had
     */
    static String read(@Nullable JsonFields format, List<String> hints) {
        if (format == null) {
            return "";
        }
        JsonNode type = format.get("type");
        String name = type == null ? "" : JsonFields.text(type, FIELD + ".type");
        return switch (name) {
            case "text" -> "";
            case "json_object" -> {
                JsonNode schema = format.get("schema"); // as llama-server has it
                yield schema == null
                        ? SchemaGrammar.anyObject()
                        : SchemaGrammar.of(schema, FIELD + ".schema");
            }
            case "json_schema" -> schema(format, hints);
            default ->
                    throw new InvalidRequestException(
                            FIELD + ".type",
                            FIELD + ".type must be text, json_object or json_schema.");
        };
    }

    /**
     * The grammar that a request asks for in whatever way: by {@code response_format}, as
     * llama-server and SGLang have it by {@code json_schema}, or by a {@link GuidedDecoding}.
     *
     * @param tools whether functions are on offer, whose calls no other grammar knows
     * @param hints gets the names of fields that have less effect than asked for
     */
    static String of(JsonFields fields, boolean tools, List<String> hints) {
        List<GuidedDecoding> guided = GuidedDecoding.all(fields);
        if (!guided.isEmpty()) {
            String name = guided.getFirst().name();
            if (tools || guided.size() > 1 || fields.has(FIELD) || fields.has("json_schema")) {
                throw new InvalidRequestException(
                        name, name + " cannot stand beside tools, or another form of the answer.");
            }
            return guided.getFirst().grammar();
        }
        JsonNode schema = fields.get("json_schema");
        return schema == null
                ? read(fields.inner(FIELD), hints)
                : GuidedDecoding.schema(schema, "json_schema");
    }

    /** Comments are left out: heads take none. */
    static String checked(String grammar, String at) {
        if (grammar.isBlank()) {
            return "";
        }
        String bare = COMMENTS.matcher(grammar).replaceAll("$1");
        if (!bare.matches("(?s)(.*\\n)?\\s*root\\s*::=.*")) {
            throw new InvalidRequestException(at, at + " must have a rule named root.");
        }
        Grammar.fault(bare)
                .ifPresent(fault -> {
                    throw new InvalidRequestException(at, at + " " + fault + "; ask for less.");
                });
        GrammarValidator.fault(bare)
                .ifPresent(fault -> {
                    throw new InvalidRequestException(at, at + " " + fault + ".");
                });
        return bare;
    }

    /** What no grammar can hold to is refused if the caller insists on it. */
    private static String schema(JsonFields format, List<String> hints) {
        String at = FIELD + ".json_schema";
        JsonFields inner = format.inner("json_schema");
        JsonNode schema = (inner == null ? format : inner).get("schema");
        if (schema == null) {
            throw new InvalidRequestException(at + ".schema", at + ".schema is missing.");
        }
        try {
            return SchemaGrammar.of(schema, at + ".schema");
        } catch (InvalidRequestException refused) {
            boolean strict =
                    (inner == null ? format : inner).object().path("strict").asBoolean(false);
            String grammar =
                    strict || !(schema instanceof ObjectNode object)
                            ? ""
                            : new SchemaRelaxer().grammar(object, at + ".schema");
            if (grammar.isEmpty()) {
                throw refused;
            }
            hints.add(FIELD);
            return grammar;
        }
    }
}
