package coop.sahkar.coordinator.gateway;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The decimal numerals, without exponents, of a range of numbers, as a grammar.
 *
 * @param low least
 * @param high greatest
 */
record NumberRange(BigDecimal low, BigDecimal high) {
    /** Numerals have at most 15 digits before the point. */
    private static final BigDecimal MOST = BigDecimal.valueOf(999_999_999_999_999L);

    /** Digits behind the point that bounds are held to. */
    private static final int SCALE = 12;

    /** How far a number stays from a bound that does not belong to the range. */
    private static final BigDecimal STEP = BigDecimal.ONE.movePointLeft(SCALE);

    private static final String MORE = "[0-9]{0,3}";

    /**
     * The range that a schema's keywords ask for.
     *
     * @return null if they ask for none
     */
    static @Nullable NumberRange of(JsonFields fields, String at) {
        BigDecimal low = bound(fields, "minimum", at);
        BigDecimal above = bound(fields, "exclusiveMinimum", at);
        BigDecimal high = bound(fields, "maximum", at);
        BigDecimal below = bound(fields, "exclusiveMaximum", at);
        if (low == null && above == null && high == null && below == null) {
            return null;
        }
        BigDecimal least = low == null ? MOST.negate() : low.setScale(SCALE, RoundingMode.CEILING);
        BigDecimal most = high == null ? MOST : high.setScale(SCALE, RoundingMode.FLOOR);
        if (above != null) {
            least = least.max(above.setScale(SCALE, RoundingMode.FLOOR).add(STEP));
        }
        if (below != null) {
            most = most.min(below.setScale(SCALE, RoundingMode.CEILING).subtract(STEP));
        }
        least = least.max(MOST.negate());
        most = most.min(MOST);
        if (least.compareTo(most) > 0) {
            throw new InvalidRequestException(at + ".minimum", at + " allows no number at all.");
        }
        return new NumberRange(least, most);
    }

    private static @Nullable BigDecimal bound(JsonFields fields, String word, String at) {
        var node = fields.get(word);
        return node == null
                ? null
                : BigDecimal.valueOf(JsonFields.number(node, at + "." + word))
                        .max(MOST.negate())
                        .min(MOST);
    }

    /** Alternatives of a GBNF rule. */
    String grammar() {
        List<String> all = new ArrayList<>();
        if (low.signum() < 0) {
            BigDecimal from = high.signum() < 0 ? high.negate() : BigDecimal.ZERO;
            all.add("\"-\" (" + String.join(" | ", unsigned(from, low.negate())) + ")");
        }
        if (high.signum() >= 0) {
            all.addAll(unsigned(low.max(BigDecimal.ZERO), high));
        }
        return String.join(" | ", all);
    }

    private static List<String> unsigned(BigDecimal from, BigDecimal to) {
        List<String> all = new ArrayList<>();
        long first = from.longValue();
        long last = to.longValue();
        String begin = digits(from);
        String end = digits(to);
        if (first == last) {
            all.add(quoted(first) + " \".\" (" + between(begin, end) + ")");
        } else {
            all.add(quoted(first) + " \".\" (" + atLeast(begin) + ")");
            if (last - first > 1) {
                String whole = new IntegerRange(first + 1, last - 1).grammar();
                all.add("(" + whole + ") (\".\" [0-9]{1,12})?");
            }
            all.add(quoted(last));
            if (!end.isEmpty()) {
                all.add(quoted(last) + " \".\" (" + atMost(end) + ")");
            }
        }
        if (begin.isEmpty()) {
            all.add(quoted(first));
        }
        return all;
    }

    private static String quoted(long number) {
        return "\"" + number + "\"";
    }

    /** What stands behind the point, without zeros at the end. */
    private static String digits(BigDecimal number) {
        String all = number.setScale(SCALE, RoundingMode.UNNECESSARY).toPlainString();
        return all.substring(all.indexOf('.') + 1).replaceFirst("0+$", "");
    }

    private static String atLeast(String low) {
        List<String> all = new ArrayList<>();
        for (int i = 0; i < low.length(); i++) {
            if (low.charAt(i) < '9') {
                all.add(text(low.substring(0, i)) + range(low.charAt(i) + 1, '9') + MORE);
            }
        }
        all.add(low.isEmpty() ? "[0-9]{1,12}" : text(low) + MORE);
        return String.join(" | ", all);
    }

    private static String atMost(String high) {
        List<String> all = new ArrayList<>();
        for (int i = 0; i < high.length(); i++) {
            if (high.charAt(i) > '0') {
                all.add(text(high.substring(0, i)) + range('0', high.charAt(i) - 1) + MORE);
            }
        }
        all.add(high.isEmpty() ? "\"0\"" : text(high).strip());
        return String.join(" | ", all);
    }

    private static String between(String least, String most) {
        int length = Math.max(least.length(), most.length());
        String low = least + "0".repeat(length - least.length());
        String high = most + "0".repeat(length - most.length());
        int same = 0;
        while (same < length && low.charAt(same) == high.charAt(same)) {
            same++;
        }
        if (same == high.length()) {
            return high.isEmpty() ? "\"0\"" : text(high).strip();
        }
        String prefix = text(high.substring(0, same));
        char first = low.charAt(same);
        char last = high.charAt(same);
        List<String> all = new ArrayList<>();
        if (last - first > 1) {
            all.add(prefix + range(first + 1, last - 1) + MORE);
        }
        String rest = low.substring(same + 1).replaceFirst("0+$", "");
        all.add(prefix + text("" + first) + "(" + (rest.isEmpty() ? MORE : atLeast(rest)) + ")");
        String end = high.substring(same + 1);
        all.add(prefix + text("" + last) + (end.isEmpty() ? "" : "(" + atMost(end) + ")"));
        return String.join(" | ", all);
    }

    private static String text(String digits) {
        return digits.isEmpty() ? "" : "\"" + digits + "\" ";
    }

    private static String range(int first, int last) {
        return "[" + (char) first + "-" + (char) last + "] ";
    }
}
