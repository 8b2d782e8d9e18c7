package coop.sahkar.worker.chattemplate;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Jinja's built-in filters, as in {@code value | trim}. */
final class Filters {
    private static final Pattern WORD = Pattern.compile("(?U)\\w+");
    private static final Map<String, Filter> ALL = new HashMap<>();

    /** A double has no digits beyond this many decimal places. */
    private static final int MAX_PLACES = 300;

    private final Operators operators;
    private final RenderBudget budget;
    private final MemberAccess access;

    private interface Filter {
        Object apply(Filters filters, Object value, Arguments args);
    }

    static {
        ALL.put("abs", (_, value, _) -> absolute(value));
        ALL.put(
                "attr",
                (f, value, args) ->
                        f.access.builtinOrUndefined(value, Values.text(args.require(0, "name"))));
        ALL.put("capitalize", (f, value, args) -> f.callStringMethod("capitalize", value, args));
        ALL.put("center", (f, value, args) -> f.center(value, args));
        ALL.put("count", (_, value, _) -> (long) Values.length(value));
        ALL.put("length", (_, value, _) -> (long) Values.length(value));
        ALL.put("d", Filters::defaultValue);
        ALL.put("default", Filters::defaultValue);
        ALL.put("e", (_, value, _) -> Markup.escape(value));
        ALL.put("escape", (_, value, _) -> Markup.escape(value));
        ALL.put("float", (_, value, args) -> toFloat(value, args.get(0, "default", 0.0)));
        ALL.put("format", (f, value, args) -> f.format(value, args));
        ALL.put("indent", Filters::indent);
        ALL.put("int", (_, value, args) -> toInt(value, args));
        ALL.put("items", (f, value, _) -> f.items(value));
        ALL.put("join", Filters::join);
        ALL.put("lower", (f, value, args) -> f.callStringMethod("lower", value, args));
        ALL.put(
                "replace",
                (f, value, args) -> StringMethods.replace(PythonText.str(value), args, f.budget));
        ALL.put("round", (_, value, args) -> round(value, args));
        ALL.put(
                "safe",
                (_, value, _) ->
                        value instanceof Markup ? value : new Markup(PythonText.str(value)));
        ALL.put("string", (_, value, _) -> softString(value));
        ALL.put("title", (_, value, _) -> title(PythonText.str(value)));
        ALL.put("tojson", (f, value, args) -> JsonText.of(value, args, f.operators));
        ALL.put("trim", (f, value, args) -> f.callStringMethod("strip", value, args));
        ALL.put("truncate", (_, value, args) -> truncate(value, args));
        ALL.put("upper", (f, value, args) -> f.callStringMethod("upper", value, args));
        ALL.put(
                "wordcount",
                (_, value, _) -> WORD.matcher(PythonText.str(value)).results().count());
    }

    Filters(Operators operators, MemberAccess access) {
        this.operators = operators;
        this.budget = operators.budget;
        this.access = access;
    }

    static boolean exists(String name) {
        return ALL.containsKey(name) || SequenceFilters.exists(name);
    }

    Object apply(String name, Object value, Arguments args) {
        Filter filter = ALL.get(name);
        if (filter != null) {
            return filter.apply(this, value, args);
        }
        if (!SequenceFilters.exists(name)) {
            throw TemplateException.failed("there is no filter '%s'", name);
        }
        return new SequenceFilters(this, access, operators).apply(name, value, args);
    }

    /** Converts a value to a string, leaving {@link Markup} unchanged. */
    private static Object softString(Object value) {
        return value instanceof Markup ? value : PythonText.str(value);
    }

    private Object callStringMethod(String method, Object value, Arguments args) {
        return StringMethods.call(method, softString(value), args, budget);
    }

    private Object items(Object value) {
        return switch (value) {
            case Undefined _ -> List.of();
            case Map<?, ?> map -> access.entries(map);
            default -> throw TemplateException.failed("only a dict has items");
        };
    }

    private static Object absolute(Object value) {
        return value instanceof Double number
                ? (Object) Math.abs(number)
                : (Object) Math.abs(Values.toLong(value));
    }

    private Object defaultValue(Object value, Arguments args) {
        boolean missing =
                value instanceof Undefined || (args.flag(1, "boolean") && !Values.isTruthy(value));
        return missing ? args.get(0, "default_value", "") : value;
    }

    private Object center(Object value, Arguments args) {
        return callStringMethod(
                "center", value, new Arguments(List.of(args.get(0, "width", 80L)), Map.of()));
    }

    private Object format(Object value, Arguments args) {
        Object values = args.named().isEmpty() ? new Tuple(args.positional()) : named(args);
        return StringFormatting.percent(PythonText.str(value), values, budget);
    }

    private static Object named(Arguments args) {
        return new HashMap<Object, Object>(args.named());
    }

    private static Object toFloat(Object value, Object fallback) {
        try {
            if (!Values.isText(value)) {
                return Values.toDouble(value);
            }
            String text = PythonText.strip(Values.text(value)).replace("_", "");
            // Unlike Python, Java would accept 1f and 1d.
            return Character.isLetter(text.isEmpty() ? 'x' : text.charAt(text.length() - 1))
                    ? fallback
                    : (Object) Double.parseDouble(text);
        } catch (NumberFormatException | TemplateException e) {
            return fallback;
        }
    }

    private static Object toInt(Object value, Arguments args) {
        try {
            if (Values.isText(value)) {
                String text = PythonText.strip(Values.text(value)).replace("_", "");
                int base = args.integer(1, "base", 10);
                return base != 10 || text.indexOf('.') < 0
                        ? Long.parseLong(base == 16 ? text.replaceFirst("^0[xX]", "") : text, base)
                        : new BigDecimal(text).longValue();
            }
            return value instanceof Double number ? number.longValue() : Values.toLong(value);
        } catch (NumberFormatException | TemplateException e) {
            return args.get(0, "default", 0L);
        }
    }

    private static Object round(Object value, Arguments args) {
        int places = Math.clamp(args.integer(0, "precision", 0), -MAX_PLACES, MAX_PLACES);
        double number = Values.toDouble(value);
        double shift = Math.pow(10, places);
        return switch (Values.text(args.get(1, "method", "common"))) {
            case "ceil" -> Math.ceil(number * shift) / shift;
            case "floor" -> Math.floor(number * shift) / shift;
            case "common" -> {
                if (!Double.isFinite(number) || (places >= 0 && !(value instanceof Double))) {
                    yield value instanceof Boolean ? (Object) Values.toLong(value) : value;
                }
                BigDecimal rounded =
                        new BigDecimal(number).setScale(places, RoundingMode.HALF_EVEN);
                yield value instanceof Double
                        ? (Object) rounded.doubleValue()
                        : (Object) rounded.longValue();
            }
            default -> throw TemplateException.failed("unknown rounding method");
        };
    }

    private Object join(Object value, Arguments args) {
        List<Object> items = Values.items(value);
        Object attribute = args.get(1, "attribute", None.NONE);
        SequenceFilters sequences = new SequenceFilters(this, access, operators);
        String separator = PythonText.str(args.get(0, "d", ""));
        List<String> texts = new ArrayList<>();
        long length = 0;
        for (Object item : items) {
            Object part = attribute == None.NONE ? item : sequences.getAttribute(item, attribute);
            texts.add(PythonText.str(part));
            length += texts.getLast().length() + (long) separator.length();
        }
        budget.chargeText(length);
        return String.join(separator, texts);
    }

    private Object indent(Object value, Arguments args) {
        Object width = args.get(0, "width", 4L);
        String indentation =
                Values.isText(width)
                        ? Values.text(width)
                        : " ".repeat(Math.clamp(Values.toLong(width), 0, 1000));
        boolean indentBlankLines = args.flag(2, "blank");
        String text = PythonText.str(value);
        List<Object> lines = StringMethods.lines(text + "\n", false);
        budget.chargeText(text.length() + (long) lines.size() * indentation.length());
        String rest =
                lines.stream()
                        .skip(1)
                        .map(Values::text)
                        .map(line ->
                                "\n"
                                        + (line.isEmpty() && !indentBlankLines ? "" : indentation)
                                        + line)
                        .collect(Collectors.joining());
        return (args.flag(1, "first") ? indentation : "") + lines.getFirst() + rest;
    }

    private static Object truncate(Object value, Arguments args) {
        int length = args.integer(0, "length", 255);
        String end = PythonText.str(args.get(2, "end", "..."));
        if (Values.length(value) <= length + args.integer(3, "leeway", 5)) {
            return value;
        }
        String text = Values.text(value);
        int maxLength = Math.max(0, length - Values.length(end));
        String prefix = text.substring(0, text.offsetByCodePoints(0, maxLength));
        int lastSpace = prefix.lastIndexOf(' ');
        return (args.flag(1, "killwords") || lastSpace < 0
                        ? prefix
                        : prefix.substring(0, lastSpace))
                + end;
    }

    /** Capitalizes the first letter of each word and lowercases the rest. */
    private static String title(String text) {
        StringBuilder result = new StringBuilder(text.length());
        boolean atWordStart = true;
        for (int c : text.codePoints().toArray()) {
            result.appendCodePoint(
                    atWordStart ? Character.toUpperCase(c) : Character.toLowerCase(c));
            atWordStart = PythonText.isSpace(c) || "-({[<".indexOf(c) >= 0;
        }
        return result.toString();
    }
}
