package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.grammar.SchemaGrammar;
import coop.sahkar.coordinator.gateway.grammar.SchemaRelaxer;
import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.grammar.GrammarException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Converts {@code response_format} and its equivalents into a GBNF grammar. */
public final class ResponseFormat {
    public static final String FIELD = "response_format";

    /** Matches GBNF comments, and literals, inside which {@code #} starts no comment. */
    private static final Pattern COMMENTS =
            Pattern.compile("(\"(?:\\\\.|[^\"\\\\])*+\"|\\[(?:\\\\.|[^\\]\\\\])*+\\])|#[^\\n]*");

    /** The schema of {@code json_object}. */
    static final String ANY_OBJECT = "{\"type\":\"object\"}";

    private ResponseFormat() {}

    /**
     * Returns the grammar for a response format.
     *
     * @param adjusted receives the field's name if part of its schema is not enforced
     * @return empty if the output is unconstrained
     * @throws InvalidRequestException naming what is unsupported
     */
    static String read(@Nullable JsonFields format, List<String> adjusted) {
        if (format == null || format.object().valueStream().allMatch(ResponseFormat::isUnset)) {
            return "";
        }
        JsonNode type = format.get("type");
        String name = type == null ? "" : JsonFields.text(type, FIELD + ".type");
        return switch (name) {
            case "text" -> "";
            case "json_object" -> {
                JsonNode schema = format.get("schema"); // llama-server's extension
                yield schema == null
                        ? SchemaGrammar.anyObject()
                        : SchemaGrammar.of(schema, FIELD + ".schema");
            }
            case "json_schema" -> schemaGrammar(format, adjusted);
            default ->
                    throw new InvalidRequestException(
                            FIELD + ".type",
                            FIELD + ".type must be text, json_object or json_schema.");
        };
    }

    private static boolean isUnset(JsonNode value) {
        return value.isNull() || JsonFields.isEmpty(value);
    }

    /**
     * Returns the grammar that a request specifies through {@code response_format}, through the
     * {@code json_schema} of llama-server and SGLang, or through a {@link GuidedDecoding}.
     *
     * @param hasTools whether the request offers tools, which guided decoding does not support
     * @param adjusted receives the names of fields that are only partly honored
     */
    static String of(JsonFields fields, boolean hasTools, List<String> adjusted) {
        List<GuidedDecoding> guided = GuidedDecoding.readAll(fields);
        if (!guided.isEmpty()) {
            String name = guided.getFirst().field();
            if (hasTools || guided.size() > 1 || fields.has(FIELD) || fields.has("json_schema")) {
                throw new InvalidRequestException(
                        name, name + " cannot be combined with tools or another response format.");
            }
            return guided.getFirst().grammar();
        }
        JsonNode schema = fields.get("json_schema");
        if (schema != null && fields.object().path(FIELD).size() > 1) {
            adjusted.add(FIELD); // it has more than a type, but json_schema takes precedence
        }
        return schema == null
                ? read(fields.nested(FIELD), adjusted)
                : GuidedDecoding.schemaGrammar(schema, "json_schema");
    }

    /** Returns the JSON schema that {@link #of} has compiled in full; otherwise an empty string. */
    static String schemaOf(JsonFields fields, String grammar, List<String> adjusted) {
        if (grammar.equals(SchemaGrammar.anyObject())) {
            return ANY_OBJECT;
        }
        JsonNode body = fields.object();
        JsonNode format = body.path(FIELD);
        List<JsonNode> schemas = new ArrayList<>();
        schemas.add(body.path("guided_json"));
        schemas.add(body.path("structured_outputs").path("json"));
        schemas.add(body.path("json_schema"));
        if (!adjusted.contains(FIELD)) {
            if (format.path("type").asString("").equals("json_schema")) {
                schemas.add(format.path("json_schema").path("schema"));
            }
            schemas.add(format.path("schema"));
        }
        return schemas.stream()
                .filter(schema -> !schema.isMissingNode() && !schema.isNull())
                .findFirst()
                .map(schema -> schema.isString() ? schema.asString() : Json.write(schema))
                .orElse("");
    }

    /** Validates a caller's grammar and strips its comments, which heads do not accept. */
    static String validateGrammar(String grammar, String path) {
        if (grammar.isBlank()) {
            return "";
        }
        String stripped = COMMENTS.matcher(grammar).replaceAll("$1");
        Grammar.fault(stripped)
                .ifPresent(error -> {
                    throw new InvalidRequestException(path, path + " " + error + ".");
                });
        try {
            Grammar.parse(stripped, Grammar.ROOT, _ -> 0); // only a worker knows the model's tokens
        } catch (GrammarException e) {
            throw new InvalidRequestException(path, path + " " + e.getMessage() + ".");
        }
        return stripped;
    }

    /** An unsupported schema is rejected if it is strict, and relaxed otherwise. */
    private static String schemaGrammar(JsonFields format, List<String> adjusted) {
        String path = FIELD + ".json_schema";
        JsonFields nested = format.nested("json_schema");
        JsonNode schema = (nested == null ? format : nested).get("schema");
        if (schema == null) {
            throw new InvalidRequestException(path + ".schema", path + ".schema is missing.");
        }
        try {
            return SchemaGrammar.of(schema, path + ".schema");
        } catch (InvalidRequestException unsupported) {
            boolean strict =
                    (nested == null ? format : nested).object().path("strict").asBoolean(false);
            String grammar =
                    strict || !(schema instanceof ObjectNode object)
                            ? ""
                            : new SchemaRelaxer().grammar(object, path + ".schema");
            if (grammar.isEmpty()) {
                throw unsupported;
            }
            adjusted.add(FIELD);
            return grammar;
        }
    }
}
