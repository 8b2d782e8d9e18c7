package coop.sahkar.coordinator.gateway.core;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Typed access to a request's fields; null counts as absent. A wrong type throws {@link
 * InvalidRequestException} with the field's name.
 */
public final class JsonFields {
    /** A double represents every integer up to this exactly. */
    private static final double MAX_EXACT_INTEGER = 1L << 53;

    private final ObjectNode object;
    private final List<String> repaired;

    public JsonFields(ObjectNode object) {
        this(object, List.of());
    }

    JsonFields(ObjectNode object, List<String> repaired) {
        this.object = object;
        this.repaired = repaired;
    }

    /** The fields that {@link RequestBody} repaired. */
    public List<String> repaired() {
        return repaired;
    }

    /** Returns the field, or null if it is absent or JSON null. */
    public @Nullable JsonNode get(String name) {
        JsonNode node = object.get(name);
        return node == null || node.isNull() ? null : node;
    }

    public boolean has(String name) {
        return get(name) != null;
    }

    /** Returns the first of the names that is present, or the first name if none is. */
    public String firstPresent(List<String> names) {
        return names.stream().filter(this::has).findFirst().orElse(names.getFirst());
    }

    /** Returns these fields without those of the named ones that are the number 0. */
    public JsonFields omitZeros(List<String> names) {
        List<String> zeros =
                names.stream()
                        .filter(name ->
                                object.path(name).isNumber() && object.path(name).asDouble(1) == 0)
                        .toList();
        return zeros.isEmpty()
                ? this
                : new JsonFields(Json.object().setAll(object).without(zeros), repaired);
    }

    /** Copies those of the named fields that are present into another object. */
    public void copy(List<String> names, ObjectNode target) {
        for (String name : names) {
            JsonNode value = get(name);
            if (value != null) {
                target.set(name, value);
            }
        }
    }

    /** Returns a string field, or null if it is absent. */
    public @Nullable String text(String name) {
        JsonNode node = get(name);
        return node == null ? null : text(node, name);
    }

    public String text(String name, String defaultValue) {
        String text = text(name);
        return text == null ? defaultValue : text;
    }

    /** Returns a list of strings, given as an array or as one comma-separated string. */
    public Optional<List<String>> names(String name) {
        JsonNode node = get(name);
        if (node == null) {
            return Optional.empty();
        }
        if (node.isString()) {
            return Optional.of(List.of(node.stringValue().split(",", -1)));
        }
        if (!node.isArray() || !node.valueStream().allMatch(JsonNode::isString)) {
            throw new InvalidRequestException(
                    name, name + " must be an array of names or a comma-separated string.");
        }
        return Optional.of(node.valueStream().map(JsonNode::stringValue).toList());
    }

    /** Returns an object of policy settings by name; values may be strings or integers. */
    public Map<String, String> settings(String name) {
        JsonFields fields = nested(name);
        Map<String, String> settings = new LinkedHashMap<>();
        if (fields != null) {
            for (Map.Entry<String, JsonNode> entry : fields.object.properties()) {
                JsonNode value = entry.getValue();
                settings.put(
                        entry.getKey(),
                        value.isIntegralNumber() ? value.asString() : text(value, entry.getKey()));
            }
        }
        return settings;
    }

    /** Returns the value of a node that must be a valid Unicode string. */
    public static String text(JsonNode node, String name) {
        if (!node.isString()) {
            throw new InvalidRequestException(name, name + " must be a string.");
        }
        String text = node.stringValue();
        if (hasLoneSurrogate(text)) {
            throw new InvalidRequestException(
                    name, name + " is not valid Unicode: it holds half a surrogate pair.");
        }
        return text;
    }

    static boolean hasLoneSurrogate(String text) {
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (Character.isHighSurrogate(c)
                    && i + 1 < text.length()
                    && Character.isLowSurrogate(text.charAt(i + 1))) {
                i++;
            } else if (Character.isSurrogate(c)) {
                return true;
            }
        }
        return false;
    }

    public boolean flag(String name) {
        return flag(name, false);
    }

    public boolean flag(String name, boolean defaultValue) {
        JsonNode node = get(name);
        if (node == null) {
            return defaultValue;
        }
        if (!node.isBoolean()) {
            throw new InvalidRequestException(name, name + " must be true or false.");
        }
        return node.booleanValue();
    }

    /** Returns a finite number field. */
    public OptionalDouble number(String name) {
        JsonNode node = get(name);
        return node == null ? OptionalDouble.empty() : OptionalDouble.of(number(node, name));
    }

    /** Returns the value of a node that must be a finite number. */
    public static double number(JsonNode node, String name) {
        double value = node.isNumber() ? node.asDouble(Double.NaN) : Double.NaN;
        if (!Double.isFinite(value)) {
            throw new InvalidRequestException(name, name + " must be a number.");
        }
        return value;
    }

    /** Returns an integer field within the inclusive range. */
    public OptionalLong integer(String field, long min, long max) {
        return integer(field, field, min, max);
    }

    /** Returns an integer field within the inclusive range; errors call it {@code name}. */
    public OptionalLong integer(String field, String name, long min, long max) {
        JsonNode node = get(field);
        if (node == null) {
            return OptionalLong.empty();
        }
        if (node.isIntegralNumber() && node.canConvertToLong()) {
            return OptionalLong.of(checkRange(node.longValue(), name, min, max));
        }
        double value = node.isNumber() ? node.asDouble(Double.NaN) : Double.NaN;
        if (value != Math.rint(value) || Math.abs(value) > MAX_EXACT_INTEGER) {
            throw invalidInteger(name, min, max);
        }
        return OptionalLong.of(checkRange((long) value, name, min, max));
    }

    private static long checkRange(long value, String name, long min, long max) {
        if (value < min || value > max) {
            throw invalidInteger(name, min, max);
        }
        return value;
    }

    private static InvalidRequestException invalidInteger(String name, long min, long max) {
        return new InvalidRequestException(
                name, "%s must be a whole number from %d to %d.".formatted(name, min, max));
    }

    /**
     * True for an empty string, array or object. Go sends an unset field as an empty string, and
     * PHP and Lua do not tell an empty array from an empty object.
     */
    public static boolean isEmpty(JsonNode node) {
        return node.isString()
                ? node.stringValue().isEmpty()
                : node.isContainer() && node.isEmpty();
    }

    /** Returns an object field, or null if it is absent or an empty array. */
    public @Nullable JsonFields nested(String name) {
        JsonNode node = get(name);
        if (node == null || (node.isArray() && node.isEmpty())) {
            return null;
        }
        if (node instanceof ObjectNode nested) {
            return new JsonFields(nested);
        }
        throw new InvalidRequestException(name, name + " must be an object.");
    }

    public ObjectNode object() {
        return object;
    }
}
