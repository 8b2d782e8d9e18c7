package coop.sahkar.coordinator.gateway.ollama;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/** Parses Ollama's {@code keep_alive}: seconds, or a duration in Go's syntax such as "1h30m". */
public final class KeepAlive {
    private static final String FIELD = "keep_alive";
    private static final int MAX_CHARS = 64;
    private static final String NUMBER = "(\\d+\\.?\\d*|\\.\\d+)";
    private static final Pattern PART =
            Pattern.compile(NUMBER + "(ns|[u\u00b5\u03bc]s|ms|s|m|h|$)");

    private KeepAlive() {}

    /**
     * Returns the milliseconds; empty if the field is absent or negative, which means no limit.
     *
     * @throws InvalidRequestException if it is not a duration
     */
    public static OptionalLong millis(JsonFields fields) {
        JsonNode value = fields.get(FIELD);
        if (value == null || (value.isString() && value.stringValue().isBlank())) {
            return OptionalLong.empty();
        }
        double millis =
                value.isNumber()
                        ? value.asDouble(-1) * 1_000
                        : parse(value.isString() ? value.stringValue().strip() : "");
        return millis < 0 ? OptionalLong.empty() : OptionalLong.of((long) Math.ceil(millis));
    }

    private static double parse(String text) {
        String unsigned = text.replaceFirst("^[+-]", "");
        double millis = 0;
        int end = 0;
        Matcher part = PART.matcher(unsigned);
        while (text.length() <= MAX_CHARS && part.region(end, unsigned.length()).lookingAt()) {
            end = part.end();
            millis +=
                    Double.parseDouble(part.group(1))
                            * switch (part.group(2)) {
                                case "h" -> 3_600_000;
                                case "m" -> 60_000;
                                case "s", "" -> 1_000;
                                case "ms" -> 1;
                                case "ns" -> 1e-6;
                                default -> 1e-3;
                            };
        }
        if (end == 0 || end < unsigned.length()) {
            throw new InvalidRequestException(
                    FIELD, "keep_alive must be seconds, or a duration such as \"10m\".");
        }
        return text.startsWith("-") ? -millis : millis;
    }
}
