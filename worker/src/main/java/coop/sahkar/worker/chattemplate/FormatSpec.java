package coop.sahkar.worker.chattemplate;

import java.math.BigDecimal;
import java.math.MathContext;
import java.math.RoundingMode;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A Python format specification.
 *
 * @param fill the padding character
 * @param align {@code <}, {@code >}, {@code ^}, or {@code =} to pad between the sign and the digits
 * @param sign {@code +} or a space to prefix positive numbers with it, otherwise {@code -}
 * @param prefixed whether to write a radix prefix such as {@code 0x}
 * @param grouping the thousands separator
 * @param precision decimal places, or maximum string length; -1 if unspecified
 * @param type the presentation type letter; a space if unspecified
 */
record FormatSpec(
        String fill,
        char align,
        char sign,
        boolean prefixed,
        int width,
        String grouping,
        int precision,
        char type) {
    private static final int DEFAULT_PRECISION = 6;

    /** The part after the colon in {@code {:…}}. */
    private static final Pattern SYNTAX =
            Pattern.compile(
                    "(?:(.)?([<>=^]))?([-+ ])?(#)?(0)?(\\d{1,4})?([,_])?(?:\\.(\\d{1,3}))?([a-zA-Z%])?",
                    Pattern.DOTALL);

    /** Parses the part after the colon in {@code {:…}}. */
    static FormatSpec parse(String spec, Object value) {
        Matcher parts = SYNTAX.matcher(spec);
        if (!parts.matches()) {
            throw TemplateException.failed("invalid format specifier '%s'", spec);
        }
        boolean zeros = parts.group(5) != null;
        char defaultAlign = !Values.isNumber(value) ? '<' : zeros ? '=' : '>';
        return new FormatSpec(
                parts.group(1) != null ? parts.group(1) : zeros ? "0" : " ",
                firstChar(parts.group(2), defaultAlign),
                firstChar(parts.group(3), '-'),
                parts.group(4) != null,
                parseInt(parts.group(6), 0),
                parts.group(7) == null ? "" : parts.group(7),
                parseInt(parts.group(8), -1),
                firstChar(parts.group(9), ' '));
    }

    static char firstChar(@Nullable String text, char fallback) {
        return text == null || text.isEmpty() ? fallback : text.charAt(0);
    }

    static int parseInt(@Nullable String text, int fallback) {
        return text == null || text.isEmpty() ? fallback : Integer.parseInt(text);
    }

    String format(Object value) {
        boolean number = Values.isNumber(value) && "src".indexOf(type) < 0;
        String text =
                switch (type) {
                    case ' ' ->
                            value instanceof Double && precision >= 0
                                    ? formatFloat(value)
                                    : number
                                            ? groupDigits(PythonText.str(value))
                                            : truncate(PythonText.str(value));
                    case 's' -> truncate(PythonText.str(value));
                    case 'r' -> truncate(PythonText.repr(value));
                    case 'c' ->
                            Values.isText(value)
                                    ? Values.text(value)
                                    : Character.toString(Values.toInt(value));
                    case 'd', 'i', 'u' -> groupDigits(Long.toString(toLong(value)));
                    case 'x', 'X' -> formatRadix(value, 16, "0x");
                    case 'o' -> formatRadix(value, 8, "0o");
                    case 'b' -> formatRadix(value, 2, "0b");
                    default -> formatFloat(value);
                };
        String signed = number && sign != '-' && !text.startsWith("-") ? sign + text : text;
        return pad("XEFG".indexOf(type) < 0 ? signed : signed.toUpperCase(Locale.ROOT));
    }

    private String formatFloat(Object number) {
        double value = Values.toDouble(number);
        if (!Double.isFinite(value)) {
            return PythonText.number(value);
        }
        return switch (type) {
            case 'f', 'F' -> groupDigits(fixed(value));
            case '%' -> fixed(value * 100) + "%";
            case 'e', 'E' -> exponential(value);
            case 'g', 'G', ' ' -> general(value);
            default -> throw TemplateException.failed("unknown format type '%s'", type);
        };
    }

    private String pad(String text) {
        int missing = width - Values.length(text);
        if (missing <= 0) {
            return text;
        }
        int leftPadding =
                switch (align) {
                    case '<' -> 0;
                    case '^' -> missing / 2;
                    default -> missing;
                };
        String signs = type == 's' ? "+-" : "+- ";
        int begin = align == '=' && !text.isEmpty() && signs.indexOf(text.charAt(0)) >= 0 ? 1 : 0;
        return text.substring(0, begin)
                + fill.repeat(leftPadding)
                + text.substring(begin)
                + fill.repeat(missing - leftPadding);
    }

    private String truncate(String text) {
        return precision < 0 || Values.length(text) <= precision
                ? text
                : text.substring(0, text.offsetByCodePoints(0, precision));
    }

    private static long toLong(Object value) {
        return value instanceof Double real ? real.longValue() : Values.toLong(value);
    }

    private String formatRadix(Object value, int base, String prefix) {
        long number = Values.toLong(value);
        return (number < 0 ? "-" : "")
                + (prefixed ? prefix : "")
                + Long.toString(Math.abs(number), base);
    }

    private String groupDigits(String number) {
        int point = number.indexOf('.');
        StringBuilder text = new StringBuilder(number);
        int first = number.startsWith("-") ? 1 : 0;
        for (int position = (point < 0 ? number.length() : point) - 3;
                position > first;
                position -= 3) {
            text.insert(position, grouping);
        }
        return text.toString();
    }

    private String fixed(double value) {
        return new BigDecimal(value)
                .setScale(precision < 0 ? DEFAULT_PRECISION : precision, RoundingMode.HALF_EVEN)
                .toPlainString();
    }

    private String exponential(double value) {
        int places = precision < 0 ? DEFAULT_PRECISION : precision;
        MathContext rounding = new MathContext(places + 1, RoundingMode.HALF_EVEN);
        return PythonText.exponential(new BigDecimal(value).round(rounding), places);
    }

    /**
     * Formats like {@code %g}: no trailing zeros, and an exponent only for very large or small
     * numbers.
     */
    private String general(double value) {
        int significant = precision < 0 ? DEFAULT_PRECISION : Math.max(1, precision);
        BigDecimal rounded =
                new BigDecimal(value)
                        .round(new MathContext(significant, RoundingMode.HALF_EVEN))
                        .stripTrailingZeros();
        int power = PythonText.exponent(rounded);
        return power >= PythonText.MIN_PLAIN_EXPONENT && power < significant
                ? rounded.toPlainString()
                : PythonText.exponential(rounded, rounded.precision() - 1);
    }
}
