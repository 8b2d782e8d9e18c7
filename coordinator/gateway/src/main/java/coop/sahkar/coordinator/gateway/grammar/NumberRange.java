package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Generates a GBNF grammar for the decimal numbers in a range, without exponents.
 *
 * @param low the inclusive minimum
 * @param high the inclusive maximum
 */
record NumberRange(BigDecimal low, BigDecimal high) {
    /** At most 15 digits before the decimal point. */
    private static final BigDecimal MAX_MAGNITUDE = BigDecimal.valueOf(999_999_999_999_999L);

    /** The number of decimal places to which bounds are enforced. */
    private static final int SCALE = 12;

    /** The distance kept from an exclusive bound. */
    private static final BigDecimal STEP = BigDecimal.ONE.movePointLeft(SCALE);

    private static final String EXTRA_DIGITS = "[0-9]{0,3}";

    /**
     * Reads the range from a schema's keywords.
     *
     * @return null if the schema has no bounds
     */
    static @Nullable NumberRange of(JsonFields fields, String path) {
        BigDecimal low = bound(fields, "minimum", path);
        BigDecimal exclusiveMinimum = bound(fields, "exclusiveMinimum", path);
        BigDecimal high = bound(fields, "maximum", path);
        BigDecimal exclusiveMaximum = bound(fields, "exclusiveMaximum", path);
        if (low == null && exclusiveMinimum == null && high == null && exclusiveMaximum == null) {
            return null;
        }
        BigDecimal min =
                low == null ? MAX_MAGNITUDE.negate() : low.setScale(SCALE, RoundingMode.CEILING);
        BigDecimal max = high == null ? MAX_MAGNITUDE : high.setScale(SCALE, RoundingMode.FLOOR);
        if (exclusiveMinimum != null) {
            min = min.max(exclusiveMinimum.setScale(SCALE, RoundingMode.FLOOR).add(STEP));
        }
        if (exclusiveMaximum != null) {
            max = max.min(exclusiveMaximum.setScale(SCALE, RoundingMode.CEILING).subtract(STEP));
        }
        min = min.max(MAX_MAGNITUDE.negate());
        max = max.min(MAX_MAGNITUDE);
        if (min.compareTo(max) > 0) {
            throw new InvalidRequestException(
                    path + ".minimum", path + " allows no number at all.");
        }
        return new NumberRange(min, max);
    }

    private static @Nullable BigDecimal bound(JsonFields fields, String keyword, String path) {
        var node = fields.get(keyword);
        return node == null
                ? null
                : BigDecimal.valueOf(JsonFields.number(node, path + "." + keyword))
                        .max(MAX_MAGNITUDE.negate())
                        .min(MAX_MAGNITUDE);
    }

    /** Returns the alternatives of a GBNF rule. */
    String grammar() {
        List<String> alternatives = new ArrayList<>();
        if (low.signum() < 0) {
            BigDecimal from = high.signum() < 0 ? high.negate() : BigDecimal.ZERO;
            alternatives.add("\"-\" (" + String.join(" | ", unsigned(from, low.negate())) + ")");
        }
        if (high.signum() >= 0) {
            alternatives.addAll(unsigned(low.max(BigDecimal.ZERO), high));
        }
        return String.join(" | ", alternatives);
    }

    private static List<String> unsigned(BigDecimal from, BigDecimal to) {
        List<String> alternatives = new ArrayList<>();
        long first = from.longValue();
        long last = to.longValue();
        String begin = fractionDigits(from);
        String end = fractionDigits(to);
        if (first == last) {
            alternatives.add(quoted(first) + " \".\" (" + between(begin, end) + ")");
        } else {
            alternatives.add(quoted(first) + " \".\" (" + atLeast(begin) + ")");
            if (last - first > 1) {
                String integers = new IntegerRange(first + 1, last - 1).grammar();
                alternatives.add("(" + integers + ") (\".\" [0-9]{1,12})?");
            }
            alternatives.add(quoted(last));
            if (!end.isEmpty()) {
                alternatives.add(quoted(last) + " \".\" (" + atMost(end) + ")");
            }
        }
        if (begin.isEmpty()) {
            alternatives.add(quoted(first));
        }
        return alternatives;
    }

    private static String quoted(long number) {
        return "\"" + number + "\"";
    }

    /** Returns the digits after the decimal point, without trailing zeros. */
    private static String fractionDigits(BigDecimal number) {
        String plain = number.setScale(SCALE, RoundingMode.UNNECESSARY).toPlainString();
        return plain.substring(plain.indexOf('.') + 1).replaceFirst("0+$", "");
    }

    private static String atLeast(String low) {
        List<String> alternatives = new ArrayList<>();
        for (int i = 0; i < low.length(); i++) {
            if (low.charAt(i) < '9') {
                alternatives.add(
                        literal(low.substring(0, i))
                                + range(low.charAt(i) + 1, '9')
                                + EXTRA_DIGITS);
            }
        }
        alternatives.add(low.isEmpty() ? "[0-9]{1,12}" : literal(low) + EXTRA_DIGITS);
        return String.join(" | ", alternatives);
    }

    private static String atMost(String high) {
        List<String> alternatives = new ArrayList<>();
        for (int i = 0; i < high.length(); i++) {
            if (high.charAt(i) > '0') {
                alternatives.add(
                        literal(high.substring(0, i))
                                + range('0', high.charAt(i) - 1)
                                + EXTRA_DIGITS);
            }
        }
        alternatives.add(high.isEmpty() ? "\"0\"" : literal(high).strip());
        return String.join(" | ", alternatives);
    }

    private static String between(String min, String max) {
        int length = Math.max(min.length(), max.length());
        String low = min + "0".repeat(length - min.length());
        String high = max + "0".repeat(length - max.length());
        int commonPrefix = 0;
        while (commonPrefix < length && low.charAt(commonPrefix) == high.charAt(commonPrefix)) {
            commonPrefix++;
        }
        if (commonPrefix == high.length()) {
            return high.isEmpty() ? "\"0\"" : literal(high).strip();
        }
        String prefix = literal(high.substring(0, commonPrefix));
        char first = low.charAt(commonPrefix);
        char last = high.charAt(commonPrefix);
        List<String> alternatives = new ArrayList<>();
        if (last - first > 1) {
            alternatives.add(prefix + range(first + 1, last - 1) + EXTRA_DIGITS);
        }
        String rest = low.substring(commonPrefix + 1).replaceFirst("0+$", "");
        alternatives.add(
                prefix
                        + literal("" + first)
                        + "("
                        + (rest.isEmpty() ? EXTRA_DIGITS : atLeast(rest))
                        + ")");
        String end = high.substring(commonPrefix + 1);
        alternatives.add(
                prefix + literal("" + last) + (end.isEmpty() ? "" : "(" + atMost(end) + ")"));
        return String.join(" | ", alternatives);
    }

    private static String literal(String digits) {
        return digits.isEmpty() ? "" : "\"" + digits + "\" ";
    }

    private static String range(int first, int last) {
        return "[" + (char) first + "-" + (char) last + "] ";
    }
}
