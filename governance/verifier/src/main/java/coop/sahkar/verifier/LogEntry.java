package coop.sahkar.verifier;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import tools.jackson.core.JacksonException;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A parsed entry of the public record. A malformed field throws {@link IllegalArgumentException}.
 */
record LogEntry(int index, JsonNode json) {
    /**
     * A duplicate key could mean different things to different parsers. A posting has too many keys
     * for the parser's table of names.
     */
    private static final JsonMapper JSON =
            JsonMapper.builder(
                            JsonFactory.builder()
                                    .disable(JsonFactory.Feature.CANONICALIZE_PROPERTY_NAMES)
                                    .build())
                    .enable(DeserializationFeature.FAIL_ON_READING_DUP_TREE_KEY)
                    .build();

    static LogEntry parse(int index, String line) {
        try {
            LogEntry entry = new LogEntry(index, JSON.readTree(line));
            require(!entry.type().isEmpty(), "it has no type");
            return entry;
        } catch (JacksonException e) {
            throw new IllegalArgumentException("it is not valid JSON", e);
        }
    }

    /** Rejects the entry that is being checked, unless the condition holds. */
    static void require(boolean condition, String problem) {
        if (!condition) {
            throw new IllegalArgumentException(problem);
        }
    }

    String type() {
        return text("type");
    }

    /** The name of an action, or the type of any other entry. */
    String event() {
        return type().equals("action") ? text("action") : type();
    }

    /** The subject of an action, or the member of any other entry. */
    String target() {
        return text(type().equals("action") ? "subject" : "member");
    }

    boolean has(String field) {
        return json.has(field);
    }

    /** Entries omit empty text, so a missing field is empty. */
    String text(String field) {
        return has(field) ? text(field, json.path(field)) : "";
    }

    private static String text(String field, JsonNode value) {
        require(value.isString(), field + " is not text");
        return value.asString();
    }

    long number(String field) {
        return number(field, json.path(field));
    }

    private static long number(String field, JsonNode value) {
        if (!value.isIntegralNumber() || !value.canConvertToLong()) {
            throw new IllegalArgumentException(field + " is not an integer");
        }
        return value.asLong();
    }

    int count(String field) {
        long value = number(field);
        require(value >= 0 && value <= Integer.MAX_VALUE, field + " is out of range");
        return (int) value;
    }

    boolean flag(String field) {
        require(json.path(field).isBoolean(), field + " is not true or false");
        return json.path(field).asBoolean();
    }

    List<String> texts(String field) {
        return json.path(field).values().stream().map(value -> text(field, value)).toList();
    }

    Map<String, String> values(String field) {
        return map(field, value -> text(field, value));
    }

    Map<String, Long> amounts(String field) {
        return map(field, value -> number(field, value));
    }

    private <T> Map<String, T> map(String field, Function<JsonNode, T> reader) {
        require(json.path(field).isObject(), field + " is not an object");
        Map<String, T> map = LinkedHashMap.newLinkedHashMap(json.path(field).size());
        json.path(field)
                .properties()
                .forEach(pair -> map.put(pair.getKey(), reader.apply(pair.getValue())));
        return map;
    }
}
