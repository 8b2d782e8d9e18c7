package coop.sahkar.worker.chattemplate;

import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * How a value is to be written.
 *
 * @param fill what fills up the width
 * @param align where the value then stands: {@code <}, {@code >}, {@code ^}, or {@code =} for
 *     between its sign and its digits
 * @param sign {@code +} or a blank if numbers above 0 have one, else {@code -}
 * @param prefixed whether {@code 0x} and the like stand before digits
 * @param group what stands between thousands
 * @param digits behind the point, or of a text's characters; -1 if that is not said
 * @param kind Python's letter for it; a blank if that is not said
 */
record FormatSpec(
        String fill,
        char align,
        char sign,
        boolean prefixed,
        int width,
        String group,
        int digits,
        char kind) {
    private static final int USUAL_DIGITS = 6;

    /** Behind the colon of {@code {:…}}. */
    private static final Pattern WRITTEN =
            Pattern.compile(
                    "(?:(.)?([<>=^]))?([-+ ])?(#)?(0)?(\\d{1,4})?([,_])?(?:\\.(\\d{1,3}))?([a-zA-Z%])?",
                    Pattern.DOTALL);

    /** Reads what stands behind the colon of {@code {:…}}. */
    static FormatSpec of(String written, Object value) {
        Matcher parts = WRITTEN.matcher(written);
        if (!parts.matches()) {
            throw TemplateException.failed("the format '%s' is not known", written);
        }
        boolean zeros = parts.group(5) != null;
        char usual = !Values.isNumber(value) ? '<' : zeros ? '=' : '>';
        return new FormatSpec(
                parts.group(1) != null ? parts.group(1) : zeros ? "0" : " ",
                first(parts.group(2), usual),
                first(parts.group(3), '-'),
                parts.group(4) != null,
                number(parts.group(6), 0),
                parts.group(7) == null ? "" : parts.group(7),
                number(parts.group(8), -1),
                first(parts.group(9), ' '));
    }

    static char first(@Nullable String text, char otherwise) {
        return text == null || text.isEmpty() ? otherwise : text.charAt(0);
    }

    static int number(@Nullable String text, int otherwise) {
        return text == null || text.isEmpty() ? otherwise : Integer.parseInt(text);
    }

    /** The value's text. */
    String write(Object value) {
        boolean number = Values.isNumber(value) && "src".indexOf(kind) < 0;
        String text =
                switch (kind) {
                    case ' ' ->
                            value instanceof Double && digits >= 0
                                    ? real(value)
                                    : number
                                            ? grouped(PythonText.of(value))
                                            : cut(PythonText.of(value));
                    case 's' -> cut(PythonText.of(value));
                    case 'r' -> cut(PythonText.shown(value));
                    case 'c' ->
                            Values.isText(value)
                                    ? Values.text(value)
                                    : Character.toString(Values.index(value));
                    case 'd', 'i', 'u' -> grouped(Long.toString(whole(value)));
                    case 'x', 'X' -> based(value, 16, "0x");
                    case 'o' -> based(value, 8, "0o");
                    case 'b' -> based(value, 2, "0b");
                    default -> real(value);
                };
        String all = number && sign != '-' && !text.startsWith("-") ? sign + text : text;
        return filled("XEFG".indexOf(kind) < 0 ? all : all.toUpperCase(Locale.ROOT));
    }

    private String real(Object number) {
        double value = Values.number(number);
        if (!Double.isFinite(value)) {
            return PythonText.number(value);
        }
        return switch (kind) {
            case 'f', 'F' -> grouped(fixed(value));
            case '%' -> fixed(value * 100) + "%";
            case 'e', 'E' -> exponential(value);
            case 'g', 'G', ' ' -> general(value);
            default -> throw TemplateException.failed("a format with '%s' is not known", kind);
        };
    }

    private String filled(String text) {
        int missing = width - Values.length(text);
        if (missing <= 0) {
            return text;
        }
        int before =
                switch (align) {
                    case '<' -> 0;
                    case '^' -> missing / 2;
                    default -> missing;
                };
        String signs = kind == 's' ? "+-" : "+- ";
        int begin = align == '=' && !text.isEmpty() && signs.indexOf(text.charAt(0)) >= 0 ? 1 : 0;
        return text.substring(0, begin)
                + fill.repeat(before)
                + text.substring(begin)
                + fill.repeat(missing - before);
    }

    private String cut(String text) {
        return digits < 0 || Values.length(text) <= digits
                ? text
                : text.substring(0, text.offsetByCodePoints(0, digits));
    }

    private static long whole(Object value) {
        return value instanceof Double real ? real.longValue() : Values.whole(value);
    }

    private String based(Object value, int base, String prefix) {
        long number = Values.whole(value);
        return (number < 0 ? "-" : "")
                + (prefixed ? prefix : "")
                + Long.toString(Math.abs(number), base);
    }

    private String grouped(String number) {
        int point = number.indexOf('.');
        StringBuilder text = new StringBuilder(number);
        int first = number.startsWith("-") ? 1 : 0;
        for (int at = (point < 0 ? number.length() : point) - 3; at > first; at -= 3) {
            text.insert(at, group);
        }
        return text.toString();
    }

    private String fixed(double value) {
        return new BigDecimal(value)
                .setScale(digits < 0 ? USUAL_DIGITS : digits, RoundingMode.HALF_EVEN)
                .toPlainString();
    }

    private String exponential(double value) {
        int places = digits < 0 ? USUAL_DIGITS : digits;
        MathContext rounding = new MathContext(places + 1, RoundingMode.HALF_EVEN);
        return PythonText.exponential(new BigDecimal(value).round(rounding), places);
    }

    /** As few digits as say it, with an exponent only where the number is very large or small. */
    private String general(double value) {
        int most = digits < 0 ? USUAL_DIGITS : Math.max(1, digits);
        BigDecimal rounded =
                new BigDecimal(value)
                        .round(new MathContext(most, RoundingMode.HALF_EVEN))
                        .stripTrailingZeros();
        int power = PythonText.power(rounded);
        return power >= PythonText.LEAST_PLAIN_POWER && power < most
                ? rounded.toPlainString()
                : PythonText.exponential(rounded, rounded.precision() - 1);
    }
}
