package coop.sahkar.coordinator.gateway.core;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import coop.sahkar.governance.reply.ReplyJson;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Parses request JSON within size limits, and serializes responses. Thread-safe. */
public final class Json {
    private static final JsonMapper MAPPER =
            JsonMapper.builder(
                            JsonFactory.builder()
                                    .streamReadConstraints(
                                            StreamReadConstraints.builder()
                                                    .maxNestingDepth(GatewayLimits.MAX_JSON_DEPTH)
                                                    .maxTokenCount(GatewayLimits.MAX_JSON_TOKENS)
                                                    .maxNameLength(
                                                            GatewayLimits.MAX_JSON_NAME_CHARS)
                                                    .maxNumberLength(
                                                            GatewayLimits.MAX_JSON_NUMBER_CHARS)
                                                    .maxStringLength(
                                                            GatewayLimits.MAX_REQUEST_BYTES)
                                                    .build())
                                    .disable(StreamReadFeature.INCLUDE_SOURCE_IN_LOCATION)
                                    .enable(StreamReadFeature.STRICT_DUPLICATE_DETECTION)
                                    .build())
                    .build();

    private Json() {}

    /**
     * Parses a request body.
     *
     * @throws InvalidRequestException if it is not a single JSON object; the message never quotes
     *     the body
     */
    public static ObjectNode object(byte[] body) {
        if (body.length == 0) {
            throw new InvalidRequestException("", "The request has no body; send a JSON object.");
        }
        JsonNode node;
        try {
            node = MAPPER.readTree(body);
        } catch (JacksonException malformed) {
            throw new InvalidRequestException("", malformedMessage(malformed));
        }
        if (node instanceof ObjectNode object) {
            return object;
        }
        throw new InvalidRequestException("", "The request's body must be a JSON object.");
    }

    /** The top-level field in which parsing fails; empty if there is none. */
    static String malformedField(byte[] body) {
        try (JsonParser parser = MAPPER.createParser(body)) {
            try {
                while (parser.nextToken() != null) {
                    parser.finishToken();
                }
                return "";
            } catch (JacksonException _) {
                String field = parser.streamReadContext().pathAsPointer().getMatchingProperty();
                return field == null ? "" : field;
            }
        } catch (JacksonException _) {
            return "";
        }
    }

    /** True if the text is one JSON object. */
    public static boolean isObject(String json) {
        try {
            return MAPPER.readTree(json).isObject();
        } catch (JacksonException _) {
            return false;
        }
    }

    private static String malformedMessage(JacksonException malformed) {
        var location = malformed.getLocation();
        return location == null || location.getLineNr() < 1
                ? "The request's body is not valid JSON."
                : "The request's body is not valid JSON, is nested too deeply, has too many values or has a duplicate key, at line %d column %d."
                        .formatted(location.getLineNr(), location.getColumnNr());
    }

    /** Creates an empty object. */
    public static ObjectNode object() {
        return MAPPER.createObjectNode();
    }

    /** Creates an empty array. */
    public static ArrayNode array() {
        return MAPPER.createArrayNode();
    }

    public static JsonNode stringNode(String text) {
        return MAPPER.getNodeFactory().stringNode(text);
    }

    /** Serializes a value as compact JSON. */
    public static String write(JsonNode value) {
        return MAPPER.writeValueAsString(value);
    }

    /** Removes the whitespace from JSON text; returns invalid JSON unchanged. */
    public static String compact(String json) {
        try {
            return write(MAPPER.readTree(json));
        } catch (JacksonException _) {
            return json;
        }
    }

    /** Creates a JSON response. */
    public static HttpResponse response(int status, Object body) {
        return HttpResponse.of(
                ResponseHeaders.builder(status).contentType(MediaType.JSON_UTF_8).build(),
                HttpData.wrap(bytes(body)));
    }

    /** Creates a successful response from a record of {@code governance.reply}. */
    public static HttpResponse reply(Record reply) {
        return response(200, reply);
    }

    /** Serializes a value as UTF-8 JSON, and records as {@link ReplyJson} describes. */
    public static byte[] bytes(Object value) {
        return ReplyJson.MAPPER.writeValueAsBytes(value);
    }
}
