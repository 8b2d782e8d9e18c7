package coop.sahkar.worker.chattemplate;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** What stands behind {@code |}. */
final class Filters {
    private static final Pattern WORD = Pattern.compile("(?U)\\w+");
    private static final Map<String, Filter> ALL = new HashMap<>();

    /** No number has digits beyond. */
    private static final int MAX_PLACES = 300;

    private final Operators operators;
    private final RenderBudget budget;
    private final MemberAccess access;

    private interface Filter {
        Object apply(Filters filters, Object value, Arguments given);
    }

    static {
        ALL.put("abs", (_, value, _) -> absolute(value));
        ALL.put(
                "attr",
                (f, value, given) ->
                        f.access.ownOrMissing(value, Values.text(given.require(0, "name"))));
        ALL.put("capitalize", (f, value, given) -> f.text("capitalize", value, given));
        ALL.put("center", (f, value, given) -> f.centered(value, given));
        ALL.put("count", (_, value, _) -> (long) Values.length(value));
        ALL.put("length", (_, value, _) -> (long) Values.length(value));
        ALL.put("d", Filters::otherwise);
        ALL.put("default", Filters::otherwise);
        ALL.put("e", (_, value, _) -> Markup.escaped(value));
        ALL.put("escape", (_, value, _) -> Markup.escaped(value));
        ALL.put("float", (_, value, given) -> real(value, given.get(0, "default", 0.0)));
        ALL.put("format", (f, value, given) -> f.formatted(value, given));
        ALL.put("indent", Filters::indented);
        ALL.put("int", (_, value, given) -> whole(value, given));
        ALL.put("items", (f, value, _) -> f.items(value));
        ALL.put("join", Filters::joined);
        ALL.put("lower", (f, value, given) -> f.text("lower", value, given));
        ALL.put(
                "replace",
                (f, value, given) -> StringMethods.replace(PythonText.of(value), given, f.budget));
        ALL.put("round", (_, value, given) -> rounded(value, given));
        ALL.put(
                "safe",
                (_, value, _) ->
                        value instanceof Markup ? value : new Markup(PythonText.of(value)));
        ALL.put("string", (_, value, _) -> softText(value));
        ALL.put("title", (_, value, _) -> titled(PythonText.of(value)));
        ALL.put("tojson", (f, value, given) -> JsonText.of(value, given, f.operators));
        ALL.put("trim", (f, value, given) -> f.text("strip", value, given));
        ALL.put("truncate", (_, value, given) -> truncated(value, given));
        ALL.put("upper", (f, value, given) -> f.text("upper", value, given));
        ALL.put("wordcount", (_, value, _) -> WORD.matcher(PythonText.of(value)).results().count());
    }

    Filters(Operators operators, MemberAccess access) {
        this.operators = operators;
        this.budget = operators.budget;
        this.access = access;
    }

    static boolean known(String name) {
        return ALL.containsKey(name) || SequenceFilters.known(name);
    }

    Object apply(String name, Object value, Arguments given) {
        Filter filter = ALL.get(name);
        if (filter != null) {
            return filter.apply(this, value, given);
        }
        if (!SequenceFilters.known(name)) {
            throw TemplateException.failed("there is no filter '%s'", name);
        }
        return new SequenceFilters(this, access, operators).apply(name, value, given);
    }

    /** A value as text, which stays marked if it was. */
    private static Object softText(Object value) {
        return value instanceof Markup ? value : PythonText.of(value);
    }

    private Object text(String method, Object value, Arguments given) {
        return StringMethods.call(method, softText(value), given, budget);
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
                : (Object) Math.abs(Values.whole(value));
    }

    private Object otherwise(Object value, Arguments given) {
        boolean missing =
                value instanceof Undefined || (given.flag(1, "boolean") && !Values.truth(value));
        return missing ? given.get(0, "default_value", "") : value;
    }

    private Object centered(Object value, Arguments given) {
        return text("center", value, new Arguments(List.of(given.get(0, "width", 80L)), Map.of()));
    }

    private Object formatted(Object value, Arguments given) {
        Object values = given.named().isEmpty() ? new Tuple(given.positional()) : named(given);
        return StringFormatting.percent(PythonText.of(value), values, budget);
    }

    private static Object named(Arguments given) {
        return new HashMap<Object, Object>(given.named());
    }

    private static Object real(Object value, Object otherwise) {
        try {
            if (!Values.isText(value)) {
                return Values.number(value);
            }
            String text = PythonText.strip(Values.text(value)).replace("_", "");
            // Java would also take 1f and 1d.
            return Character.isLetter(text.isEmpty() ? 'x' : text.charAt(text.length() - 1))
                    ? otherwise
                    : (Object) Double.parseDouble(text);
        } catch (NumberFormatException | TemplateException e) {
            return otherwise;
        }
    }

    private static Object whole(Object value, Arguments given) {
        try {
            if (Values.isText(value)) {
                String text = PythonText.strip(Values.text(value)).replace("_", "");
                int base = given.whole(1, "base", 10);
                return base != 10 || text.indexOf('.') < 0
                        ? Long.parseLong(base == 16 ? text.replaceFirst("^0[xX]", "") : text, base)
                        : new BigDecimal(text).longValue();
            }
            return value instanceof Double number ? number.longValue() : Values.whole(value);
        } catch (NumberFormatException | TemplateException e) {
            return given.get(0, "default", 0L);
        }
    }

    private static Object rounded(Object value, Arguments given) {
        int places = Math.clamp(given.whole(0, "precision", 0), -MAX_PLACES, MAX_PLACES);
        double number = Values.number(value);
        double shift = Math.pow(10, places);
        return switch (Values.text(given.get(1, "method", "common"))) {
            case "ceil" -> Math.ceil(number * shift) / shift;
            case "floor" -> Math.floor(number * shift) / shift;
            case "common" -> {
                if (!Double.isFinite(number) || (places >= 0 && !(value instanceof Double))) {
                    yield value instanceof Boolean ? (Object) Values.whole(value) : value;
                }
                BigDecimal rounded =
                        new BigDecimal(number).setScale(places, RoundingMode.HALF_EVEN);
                yield value instanceof Double
                        ? (Object) rounded.doubleValue()
                        : (Object) rounded.longValue();
            }
            default -> throw TemplateException.failed("round knows no such method");
        };
    }

    private Object joined(Object value, Arguments given) {
        List<Object> items = Values.items(value);
        Object attribute = given.get(1, "attribute", None.NONE);
        SequenceFilters sequences = new SequenceFilters(this, access, operators);
        String between = PythonText.of(given.get(0, "d", ""));
        List<String> texts = new ArrayList<>();
        long length = 0;
        for (Object item : items) {
            Object part = attribute == None.NONE ? item : sequences.part(item, attribute);
            texts.add(PythonText.of(part));
            length += texts.getLast().length() + (long) between.length();
        }
        budget.text(length);
        return String.join(between, texts);
    }

    private Object indented(Object value, Arguments given) {
        Object width = given.get(0, "width", 4L);
        String by =
                Values.isText(width)
                        ? Values.text(width)
                        : " ".repeat(Math.clamp(Values.whole(width), 0, 1000));
        boolean blankToo = given.flag(2, "blank");
        String text = PythonText.of(value);
        List<Object> lines = StringMethods.lines(text + "\n", false);
        budget.text(text.length() + (long) lines.size() * by.length());
        String all =
                lines.stream()
                        .skip(1)
                        .map(Values::text)
                        .map(line -> "\n" + (line.isEmpty() && !blankToo ? "" : by) + line)
                        .collect(Collectors.joining());
        return (given.flag(1, "first") ? by : "") + lines.getFirst() + all;
    }

    private static Object truncated(Object value, Arguments given) {
        int length = given.whole(0, "length", 255);
        String end = PythonText.of(given.get(2, "end", "..."));
        if (Values.length(value) <= length + given.whole(3, "leeway", 5)) {
            return value;
        }
        String text = Values.text(value);
        int most = Math.max(0, length - Values.length(end));
        String cut = text.substring(0, text.offsetByCodePoints(0, most));
        int blank = cut.lastIndexOf(' ');
        return (given.flag(1, "killwords") || blank < 0 ? cut : cut.substring(0, blank)) + end;
    }

    /** Each word begins with a capital and goes on without. */
    private static String titled(String text) {
        StringBuilder result = new StringBuilder(text.length());
        boolean begins = true;
        for (int c : text.codePoints().toArray()) {
            result.appendCodePoint(begins ? Character.toUpperCase(c) : Character.toLowerCase(c));
            begins = PythonText.blank(c) || "-({[<".indexOf(c) >= 0;
        }
        return result.toString();
    }
}
