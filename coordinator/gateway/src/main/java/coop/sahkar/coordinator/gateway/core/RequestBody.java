package coop.sahkar.coordinator.gateway.core;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.core.json.JsonReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Parses the body of an inference request. Its text includes whatever tools and models produced, so
 * it is read more leniently than other JSON. Thread-safe.
 *
 * <p>Lone surrogates become U+FFFD in all values. In {@link #TEXT_FIELDS} invalid UTF-8 does too,
 * and raw control characters, duplicate keys and deeper nesting are accepted.
 */
public final class RequestBody {
    private static final Set<String> TEXT_FIELDS =
            Set.of("messages", "input", "prompt", "system", "instructions");

    /** Levels of arrays and objects in a text field, such as in a tool call's input. */
    private static final int MAX_LENIENT_DEPTH = 256;

    private static final int MAX_REPORTED_FIELDS = 16;

    /** A JSON escape; group 1 is set if it is a lone surrogate, which Jackson rejects in keys. */
    private static final Pattern ESCAPE =
            Pattern.compile(
                    "\\\\(?:ud[89ab]..\\\\ud[c-f]..|(ud[89a-f]\\p{XDigit}{2})|.)",
                    Pattern.CASE_INSENSITIVE);

    private static final JsonMapper LENIENT =
            JsonMapper.builder(
                            JsonFactory.builder()
                                    .streamReadConstraints(
                                            StreamReadConstraints.builder()
                                                    .maxNestingDepth(MAX_LENIENT_DEPTH)
                                                    .maxTokenCount(GatewayLimits.MAX_JSON_TOKENS)
                                                    .maxStringLength(
                                                            GatewayLimits.MAX_REQUEST_BYTES)
                                                    .build())
                                    .enable(JsonReadFeature.ALLOW_UNESCAPED_CONTROL_CHARS)
                                    .build())
                    .build();

    private RequestBody() {}

    /**
     * Parses a body; {@link JsonFields#repaired} names the top-level fields that needed a repair.
     *
     * @throws InvalidRequestException if it is not one JSON object
     */
    public static JsonFields parse(byte[] body) {
        List<String> repaired = new ArrayList<>();
        ObjectNode request;
        try {
            request = Json.object(body);
        } catch (InvalidRequestException malformed) {
            String field = Json.malformedField(body);
            if (!TEXT_FIELDS.contains(field)) {
                throw malformed;
            }
            request = parseLeniently(body, malformed);
            repaired.add(field);
        }
        for (Map.Entry<String, JsonNode> field : request.properties()) {
            if (hasLoneSurrogate(field.getValue())) {
                field.setValue(wellFormed(field.getValue()));
                // The names go into a header.
                if (field.getKey().matches("[a-z_]{1,32}")) {
                    repaired.add(field.getKey());
                }
            }
        }
        return new JsonFields(request, repaired.stream().limit(MAX_REPORTED_FIELDS).toList());
    }

    private static ObjectNode parseLeniently(byte[] body, InvalidRequestException malformed) {
        String text =
                ESCAPE.matcher(new String(body, StandardCharsets.UTF_8))
                        .replaceAll(escape -> escape.group(1) == null ? "$0" : "\uFFFD");
        ObjectNode request;
        try {
            request = LENIENT.readValue(text.replaceFirst("^\uFEFF", ""), ObjectNode.class);
        } catch (JacksonException _) {
            throw malformed;
        }
        // The other fields keep the strict limits.
        ObjectNode others = Json.object().setAll(request).without(TEXT_FIELDS);
        Json.object(Json.bytes(others));
        return request;
    }

    private static boolean hasLoneSurrogate(JsonNode node) {
        for (JsonNode child : node) {
            if (hasLoneSurrogate(child)) {
                return true;
            }
        }
        return node.isString() && JsonFields.hasLoneSurrogate(node.stringValue());
    }

    private static JsonNode wellFormed(JsonNode node) {
        if (node.isArray()) {
            ArrayNode array = Json.array();
            node.forEach(element -> array.add(wellFormed(element)));
            return array;
        }
        if (node.isObject()) {
            ObjectNode object = Json.object();
            node.forEachEntry((name, value) -> object.set(name, wellFormed(value)));
            return object;
        }
        return node.isString() ? Json.stringNode(wellFormed(node.stringValue())) : node;
    }

    private static String wellFormed(String text) {
        StringBuilder result = new StringBuilder(text.length());
        text.codePoints()
                .map(point -> Character.getType(point) == Character.SURROGATE ? 0xFFFD : point)
                .forEach(result::appendCodePoint);
        return result.toString();
    }
}
