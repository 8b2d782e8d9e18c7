package coop.sahkar.worker.chattemplate;

import java.math.BigDecimal;
import java.util.List;
import java.util.Map;

/** Values as Python prints them, and what Python calls a blank. */
final class PythonText {
    /** Beyond these powers of ten Python writes an exponent. */
    static final int LEAST_PLAIN_POWER = -4;

    private static final int MOST_PLAIN_POWER = 15;

    /** Characters of a list or dict that is printed; one may hold another many times. */
    private static final int MAX_SHOWN = 8_000_000;

    private PythonText() {}

    /** {@code str(value)} */
    static String of(Object value) {
        return switch (value) {
            case String text -> text;
            case Markup markup -> markup.text();
            case Undefined _ -> "";
            default -> shown(value);
        };
    }

    /** {@code repr(value)} */
    static String shown(Object value) {
        StringBuilder out = new StringBuilder();
        show(value, out);
        return out.toString();
    }

    private static void show(Object value, StringBuilder out) {
        if (out.length() > MAX_SHOWN) {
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
            case Boolean truth -> out.append(truth ? "True" : "False");
            case Double number -> out.append(number(number));
            case None _ -> out.append("None");
            case Undefined _ -> out.append("Undefined");
            case Tuple tuple -> items(tuple, "(", tuple.size() == 1 ? ",)" : ")", out);
            case List<?> list -> items(list, "[", "]", out);
            case Map<?, ?> map -> {
                String before = "{";
                for (Map.Entry<?, ?> entry : map.entrySet()) {
                    show(entry.getKey(), out.append(before));
                    show(entry.getValue(), out.append(": "));
                    before = ", ";
                }
                out.append(map.isEmpty() ? "{}" : "}");
            }
            case Function _ when !(value instanceof MemberAccess.Attributes) ->
                    out.append("<function>");
            case Namespace namespace -> {
                show(namespace.attributes, out.append("<Namespace "));
                out.append('>');
            }
            default -> out.append(value.toString());
        }
    }

    private static void items(List<?> list, String open, String close, StringBuilder out) {
        out.append(open);
        for (int i = 0; i < list.size(); i++) {
            show(list.get(i), out.append(i == 0 ? "" : ", "));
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
        int power = power(decimal);
        if (power >= LEAST_PLAIN_POWER && power <= MOST_PLAIN_POWER) {
            String plain = decimal.toPlainString();
            return plain.indexOf('.') < 0 ? plain + ".0" : plain;
        }
        return exponential(decimal, decimal.precision() - 1);
    }

    /** The power of ten of a number's first digit. */
    static int power(BigDecimal number) {
        return number.signum() == 0 ? 0 : number.precision() - number.scale() - 1;
    }

    /** {@code 1.5e+20}, with so many digits behind the point, which must be enough. */
    static String exponential(BigDecimal number, int places) {
        String digits = number.unscaledValue().abs().toString();
        String fraction = digits.substring(1) + "0".repeat(places + 1 - digits.length());
        int power = power(number);
        return "%s%s%s%se%s%02d"
                .formatted(
                        number.signum() < 0 ? "-" : "",
                        digits.charAt(0),
                        places > 0 ? "." : "",
                        fraction,
                        power < 0 ? "-" : "+",
                        Math.abs(power));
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
                            } else if (printable(c)) {
                                out.appendCodePoint(c);
                            } else {
                                String form =
                                        c < 0x100 ? "\\x%02x" : c < 0x10000 ? "\\u%04x" : "\\U%08x";
                                out.append(form.formatted(c));
                            }
                        }
                    }
                });
        out.append(quote);
    }

    private static boolean printable(int c) {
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

    /** Whether {@code str.isspace} says so. */
    static boolean blank(int c) {
        return (c >= '\t' && c <= '\r')
                || (c >= 0x1c && c <= ' ')
                || c == 0x85
                || (c > 0x85 && Character.isSpaceChar(c));
    }

    static String strip(String text) {
        return stripEnd(stripBegin(text));
    }

    static String stripBegin(String text) {
        int begin = 0;
        while (begin < text.length() && blank(text.charAt(begin))) {
            begin++;
        }
        return text.substring(begin);
    }

    static String stripEnd(String text) {
        int end = text.length();
        while (end > 0 && blank(text.charAt(end - 1))) {
            end--;
        }
        return text.substring(0, end);
    }
}
