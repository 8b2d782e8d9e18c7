package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * Generates a GBNF grammar for the decimal integers in a range.
 *
 * @param low the inclusive minimum
 * @param high the inclusive maximum
 */
record IntegerRange(long low, long high) {
    /** At most 15 digits, which every JSON parser reads exactly. */
    private static final long MAX_MAGNITUDE = 999_999_999_999_999L;

    /**
     * Reads the range from a schema's keywords.
     *
     * @return null if the schema has no bounds
     */
    static @Nullable IntegerRange of(JsonFields fields, String path) {
        OptionalLong minimum = bound(fields, "minimum", path);
        OptionalLong exclusiveMinimum = bound(fields, "exclusiveMinimum", path);
        OptionalLong maximum = bound(fields, "maximum", path);
        OptionalLong exclusiveMaximum = bound(fields, "exclusiveMaximum", path);
        if (minimum.isEmpty()
                && exclusiveMinimum.isEmpty()
                && maximum.isEmpty()
                && exclusiveMaximum.isEmpty()) {
            return null;
        }
        long low =
                Math.max(
                        minimum.orElse(-MAX_MAGNITUDE),
                        Math.max(-MAX_MAGNITUDE, exclusiveMinimum.orElse(-MAX_MAGNITUDE - 1) + 1));
        long high =
                Math.min(
                        maximum.orElse(MAX_MAGNITUDE),
                        Math.min(MAX_MAGNITUDE, exclusiveMaximum.orElse(MAX_MAGNITUDE + 1) - 1));
        if (low > high) {
            throw new InvalidRequestException(
                    path + ".minimum", path + " allows no integer at all.");
        }
        return new IntegerRange(low, high);
    }

    private static OptionalLong bound(JsonFields fields, String keyword, String path) {
        OptionalLong given =
                fields.integer(keyword, path + "." + keyword, Long.MIN_VALUE, Long.MAX_VALUE);
        return given.isEmpty()
                ? given
                : OptionalLong.of(
                        Math.clamp(given.getAsLong(), -MAX_MAGNITUDE - 1, MAX_MAGNITUDE + 1));
    }

    /** Returns the alternatives of a GBNF rule. */
    String grammar() {
        List<String> alternatives = new ArrayList<>();
        if (low < 0) {
            for (String part : unsigned(Math.max(1, -high), -low)) {
                alternatives.add("\"-\" " + part);
            }
        }
        if (high >= 0) {
            alternatives.addAll(unsigned(Math.max(0, low), high));
        }
        return String.join(" | ", alternatives);
    }

    private static List<String> unsigned(long from, long to) {
        List<String> alternatives = new ArrayList<>();
        String first = Long.toString(from);
        String last = Long.toString(to);
        if (first.length() == last.length()) {
            between(first, last, alternatives);
            return alternatives;
        }
        between(first, "9".repeat(first.length()), alternatives);
        if (last.length() - first.length() > 1) {
            alternatives.add("[1-9] [0-9]{%d,%d}".formatted(first.length(), last.length() - 2));
        }
        between("1" + "0".repeat(last.length() - 1), last, alternatives);
        return alternatives;
    }

    /**
     * Adds alternatives for the numbers from {@code low} to {@code high}, which have equal length.
     */
    private static void between(String low, String high, List<String> alternatives) {
        int commonPrefix = 0;
        while (commonPrefix < low.length()
                && low.charAt(commonPrefix) == high.charAt(commonPrefix)) {
            commonPrefix++;
        }
        String prefix = low.substring(0, commonPrefix);
        if (commonPrefix == low.length()) {
            alternatives.add(part(prefix, '1', '0', 0));
            return;
        }
        int trailingDigits = low.length() - commonPrefix - 1;
        // A bound that ends in zeros, or in nines, needs no alternatives of its own.
        boolean roundLow = low.endsWith("0".repeat(trailingDigits));
        boolean roundHigh = high.endsWith("9".repeat(trailingDigits));
        char begin = (char) (low.charAt(commonPrefix) + (roundLow ? 0 : 1));
        char end = (char) (high.charAt(commonPrefix) - (roundHigh ? 0 : 1));
        if (begin <= end) {
            alternatives.add(part(prefix, begin, end, trailingDigits));
        }
        for (int i = commonPrefix + 1; i < low.length(); i++) {
            if (!roundLow && low.charAt(i) < '9') {
                alternatives.add(
                        part(
                                low.substring(0, i),
                                (char) (low.charAt(i) + 1),
                                '9',
                                low.length() - i - 1));
            }
            if (!roundHigh && high.charAt(i) > '0') {
                alternatives.add(
                        part(
                                high.substring(0, i),
                                '0',
                                (char) (high.charAt(i) - 1),
                                low.length() - i - 1));
            }
        }
        if (!roundLow) {
            alternatives.add(part(low, '1', '0', 0));
        }
        if (!roundHigh) {
            alternatives.add(part(high, '1', '0', 0));
        }
    }

    /** Matches a prefix, then one digit in a range (unless the range is empty), then any digits. */
    private static String part(String prefix, char begin, char end, int trailingDigits) {
        StringBuilder part = new StringBuilder();
        if (!prefix.isEmpty()) {
            part.append('"').append(prefix).append("\" ");
        }
        if (begin <= end) {
            part.append('[').append(begin).append('-').append(end).append("] ");
        }
        if (trailingDigits > 0) {
            part.append("[0-9]{").append(trailingDigits).append("} ");
        }
        return part.toString().strip();
    }
}
