package coop.sahkar.worker.chattemplate;

import java.math.BigDecimal;
import java.util.List;
import java.util.Map;

/** Python's {@code str}, {@code repr} and whitespace rules. */
final class PythonText {
    /** Outside this range of decimal exponents, Python uses scientific notation. */
    static final int MIN_PLAIN_EXPONENT = -4;

    private static final int MAX_PLAIN_EXPONENT = 15;

    /** Limits the output for a list or dict, which may contain another one many times. */
    private static final int MAX_REPR_LENGTH = 8_000_000;

    private PythonText() {}

    /** {@code str(value)} */
    static String str(Object value) {
        return switch (value) {
            case String text -> text;
            case Markup markup -> markup.text();
            case Undefined _ -> "";
            default -> repr(value);
        };
    }

    /** {@code repr(value)} */
    static String repr(Object value) {
        StringBuilder out = new StringBuilder();
        appendRepr(value, out);
        return out.toString();
    }

    private static void appendRepr(Object value, StringBuilder out) {
        if (out.length() > MAX_REPR_LENGTH) {
            throw new TemplateException(
                    TemplateException.Kind.ENDLESS, "it prints a value that is too large");
        }
        switch (value) {
            case String text -> quote(text, out);
            case Markup markup -> {
                out.append("Markup(");
                quote(markup.text(), out);
                out.append(')');
            }
            case Boolean bool -> out.append(bool ? "True" : "False");
            case Double number -> out.append(number(number));
            case None _ -> out.append("None");
            case Undefined _ -> out.append("Undefined");
            case Tuple tuple -> appendItems(tuple, "(", tuple.size() == 1 ? ",)" : ")", out);
            case List<?> list -> appendItems(list, "[", "]", out);
            case Map<?, ?> map -> {
                String separator = "{";
                for (Map.Entry<?, ?> entry : map.entrySet()) {
                    appendRepr(entry.getKey(), out.append(separator));
                    appendRepr(entry.getValue(), out.append(": "));
                    separator = ", ";
                }
                out.append(map.isEmpty() ? "{}" : "}");
            }
            case Function _ when !(value instanceof MemberAccess.Attributes) ->
                    out.append("<function>");
            case Namespace namespace -> {
                appendRepr(namespace.attributes, out.append("<Namespace "));
                out.append('>');
            }
            default -> out.append(value.toString());
        }
    }

    private static void appendItems(List<?> list, String open, String close, StringBuilder out) {
        out.append(open);
        for (int i = 0; i < list.size(); i++) {
            appendRepr(list.get(i), out.append(i == 0 ? "" : ", "));
        }
        out.append(close);
    }

    static String number(double value) {
        if (Double.isNaN(value)) {
            return "nan";
        }
        if (Double.isInfinite(value)) {
            return value > 0 ? "inf" : "-inf";
        }
        if (value == 0) {
            return 1 / value < 0 ? "-0.0" : "0.0";
        }
        BigDecimal decimal = new BigDecimal(Double.toString(value)).stripTrailingZeros();
        int exponent = exponent(decimal);
        if (exponent >= MIN_PLAIN_EXPONENT && exponent <= MAX_PLAIN_EXPONENT) {
            String plain = decimal.toPlainString();
            return plain.indexOf('.') < 0 ? plain + ".0" : plain;
        }
        return exponential(decimal, decimal.precision() - 1);
    }

    /** Returns the decimal exponent of a number's leading digit. */
    static int exponent(BigDecimal number) {
        return number.signum() == 0 ? 0 : number.precision() - number.scale() - 1;
    }

    /** Formats like {@code 1.5e+20}; {@code places} must cover all of the number's digits. */
    static String exponential(BigDecimal number, int places) {
        String digits = number.unscaledValue().abs().toString();
        String fraction = digits.substring(1) + "0".repeat(places + 1 - digits.length());
        int exponent = exponent(number);
        return "%s%s%s%se%s%02d"
                .formatted(
                        number.signum() < 0 ? "-" : "",
                        digits.charAt(0),
                        places > 0 ? "." : "",
                        fraction,
                        exponent < 0 ? "-" : "+",
                        Math.abs(exponent));
    }

    private static void quote(String text, StringBuilder out) {
        char quote = text.indexOf('\'') >= 0 && text.indexOf('"') < 0 ? '"' : '\'';
        out.append(quote);
        text.codePoints()
                .forEach(c -> {
                    switch (c) {
                        case '\n' -> out.append("\\n");
                        case '\r' -> out.append("\\r");
                        case '\t' -> out.append("\\t");
                        case '\\' -> out.append("\\\\");
                        default -> {
                            if (c == quote) {
                                out.append('\\').append(quote);
                            } else if (isPrintable(c)) {
                                out.appendCodePoint(c);
                            } else {
                                String escape =
                                        c < 0x100 ? "\\x%02x" : c < 0x10000 ? "\\u%04x" : "\\U%08x";
                                out.append(escape.formatted(c));
                            }
                        }
                    }
                });
        out.append(quote);
    }

    private static boolean isPrintable(int c) {
        return c == ' '
                || switch (Character.getType(c)) {
                    case Character.CONTROL,
                            Character.FORMAT,
                            Character.SURROGATE,
                            Character.PRIVATE_USE,
                            Character.UNASSIGNED,
                            Character.LINE_SEPARATOR,
                            Character.PARAGRAPH_SEPARATOR,
                            Character.SPACE_SEPARATOR ->
                            false;
                    default -> true;
                };
    }

    /** Equivalent to {@code str.isspace}. */
    static boolean isSpace(int c) {
        return (c >= '\t' && c <= '\r')
                || (c >= 0x1c && c <= ' ')
                || c == 0x85
                || (c > 0x85 && Character.isSpaceChar(c));
    }

    static String strip(String text) {
        return stripEnd(stripStart(text));
    }

    static String stripStart(String text) {
        int begin = 0;
        while (begin < text.length() && isSpace(text.charAt(begin))) {
            begin++;
        }
        return text.substring(begin);
    }

    static String stripEnd(String text) {
        int end = text.length();
        while (end > 0 && isSpace(text.charAt(end - 1))) {
            end--;
        }
        return text.substring(0, end);
    }
}
