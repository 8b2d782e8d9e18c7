package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.BiPredicate;
import java.util.function.IntPredicate;
import java.util.function.ToIntBiFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** The methods of Python's texts. */
final class StringMethods {
    private static final Map<String, Method> METHODS = new HashMap<>();

    private interface Method {
        Object call(String text, Arguments given, RenderBudget budget);
    }

    static {
        plain("lower", text -> text.toLowerCase(Locale.ROOT));
        plain("casefold", text -> text.toUpperCase(Locale.ROOT).toLowerCase(Locale.ROOT));
        plain("upper", text -> text.toUpperCase(Locale.ROOT));
        plain("capitalize", StringMethods::capitalized);
        plain("title", StringMethods::titled);
        METHODS.put("strip", (text, given, _) -> strip(text, given.text(0, "chars"), true, true));
        METHODS.put("lstrip", (text, given, _) -> strip(text, given.text(0, "chars"), true, false));
        METHODS.put("rstrip", (text, given, _) -> strip(text, given.text(0, "chars"), false, true));
        METHODS.put("split", (text, given, _) -> split(text, given, false));
        METHODS.put("rsplit", (text, given, _) -> split(text, given, true));
        METHODS.put("splitlines", (text, given, _) -> lines(text, given.flag(0, "keepends")));
        METHODS.put("partition", (text, given, _) -> parted(text, given, text.indexOf(sep(given))));
        METHODS.put(
                "rpartition",
                (text, given, _) -> {
                    int at = text.lastIndexOf(sep(given));
                    return at < 0 ? Tuple.of("", "", text) : parted(text, given, at);
                });
        METHODS.put("startswith", (text, given, _) -> touches(text, given, String::startsWith));
        METHODS.put("endswith", (text, given, _) -> touches(text, given, String::endsWith));
        METHODS.put("replace", StringMethods::replace);
        METHODS.put("join", StringMethods::join);
        METHODS.put("find", (text, given, _) -> place(text, given, String::indexOf));
        METHODS.put("rfind", (text, given, _) -> place(text, given, String::lastIndexOf));
        METHODS.put("index", (text, given, _) -> known(place(text, given, String::indexOf)));
        METHODS.put("rindex", (text, given, _) -> known(place(text, given, String::lastIndexOf)));
        METHODS.put("count", (text, given, _) -> count(within(text, given), sep(given)));
        METHODS.put(
                "removeprefix",
                (text, given, _) -> {
                    String begin = sep(given);
                    return text.startsWith(begin) ? text.substring(begin.length()) : text;
                });
        METHODS.put(
                "removesuffix",
                (text, given, _) -> {
                    String end = sep(given);
                    return text.endsWith(end)
                            ? text.substring(0, text.length() - end.length())
                            : text;
                });
        METHODS.put("format", StringFormatting::braces);
        METHODS.put(
                "zfill",
                (text, given, budget) -> {
                    int width = given.whole(0, "width", 0);
                    budget.text(width);
                    return new FormatSpec("0", '=', '-', false, width, "", -1, 's').write(text);
                });
        METHODS.put("ljust", (text, given, budget) -> filled(text, given, '<', budget));
        METHODS.put("rjust", (text, given, budget) -> filled(text, given, '>', budget));
        METHODS.put("center", (text, given, budget) -> filled(text, given, '^', budget));
        all("isdigit", Character::isDigit);
        all("isnumeric", Character::isDigit);
        all("isdecimal", Character::isDigit);
        all("isalpha", Character::isLetter);
        all("isalnum", Character::isLetterOrDigit);
        all("isspace", PythonText::blank);
        METHODS.put("isupper", (text, _, _) -> cased(text, text.toUpperCase(Locale.ROOT)));
        METHODS.put("islower", (text, _, _) -> cased(text, text.toLowerCase(Locale.ROOT)));
    }

    private StringMethods() {}

    private static void plain(String name, UnaryOperator<String> change) {
        METHODS.put(name, (text, _, _) -> change.apply(text));
    }

    private static void all(String name, IntPredicate kind) {
        METHODS.put(name, (text, _, _) -> !text.isEmpty() && text.codePoints().allMatch(kind));
    }

    /** A method of a text, ready to be called; null if texts have no such method. */
    static @Nullable Function find(String name, Object text, RenderBudget budget) {
        Method method = METHODS.get(name);
        if (method == null) {
            return null;
        }
        return given -> {
            budget.text(Values.text(text).length());
            Object result = method.call(Values.text(text), given, budget);
            return text instanceof Markup && result instanceof String same
                    ? new Markup(same)
                    : result;
        };
    }

    static Object call(String name, Object text, Arguments given, RenderBudget budget) {
        Function method = find(name, text, budget);
        if (method == null) {
            throw TemplateException.failed("texts have no method '%s'", name);
        }
        return method.call(given);
    }

    private static String sep(Arguments given) {
        return Values.text(given.require(0, "sub"));
    }

    static String strip(String text, @Nullable String characters, boolean begin, boolean end) {
        if (characters == null) {
            String rest = begin ? PythonText.stripBegin(text) : text;
            return end ? PythonText.stripEnd(rest) : rest;
        }
        int[] all = text.codePoints().toArray();
        int from = 0;
        int to = all.length;
        while (begin && from < to && characters.indexOf(all[from]) >= 0) {
            from++;
        }
        while (end && to > from && characters.indexOf(all[to - 1]) >= 0) {
            to--;
        }
        return new String(all, from, to - from);
    }

    private static List<Object> split(String text, Arguments given, boolean fromEnd) {
        String separator = given.text(0, "sep");
        int most = given.whole(1, "maxsplit", -1);
        int left = most < 0 ? Integer.MAX_VALUE : most;
        if (separator != null && separator.isEmpty()) {
            throw TemplateException.failed("a text cannot be split at nothing");
        }
        List<Object> parts = new ArrayList<>();
        String rest = text;
        while (true) {
            if (separator == null) {
                rest = fromEnd ? PythonText.stripEnd(rest) : PythonText.stripBegin(rest);
                if (rest.isEmpty()) {
                    break;
                }
            }
            int[] cut = left-- > 0 ? cut(rest, separator, fromEnd) : null;
            if (cut == null) {
                parts.add(rest);
                break;
            }
            parts.add(fromEnd ? rest.substring(cut[1]) : rest.substring(0, cut[0]));
            rest = fromEnd ? rest.substring(0, cut[0]) : rest.substring(cut[1]);
        }
        return fromEnd ? parts.reversed() : parts;
    }

    /** Where the next separator begins and ends; null if there is none. */
    private static int @Nullable [] cut(String text, @Nullable String separator, boolean fromEnd) {
        if (separator != null) {
            int at = fromEnd ? text.lastIndexOf(separator) : text.indexOf(separator);
            return at < 0 ? null : new int[] {at, at + separator.length()};
        }
        for (int i = 0; i < text.length(); i++) {
            int at = fromEnd ? text.length() - 1 - i : i;
            if (PythonText.blank(text.charAt(at))) {
                return new int[] {at, at + 1};
            }
        }
        return null;
    }

    static List<Object> lines(String text, boolean keepEnds) {
        List<Object> lines = new ArrayList<>();
        int begin = 0;
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if ((c >= '\n' && c <= '\r')
                    || (c >= 0x1c && c <= 0x1e)
                    || c == 0x85
                    || c == 0x2028
                    || c == 0x2029) {
                boolean two = c == '\r' && i + 1 < text.length() && text.charAt(i + 1) == '\n';
                int end = two ? i + 2 : i + 1;
                lines.add(text.substring(begin, keepEnds ? end : i));
                begin = end;
                i = end - 1;
            }
        }
        if (begin < text.length()) {
            lines.add(text.substring(begin));
        }
        return lines;
    }

    private static Tuple parted(String text, Arguments given, int at) {
        String separator = sep(given);
        return at < 0
                ? Tuple.of(text, "", "")
                : Tuple.of(
                        text.substring(0, at), separator, text.substring(at + separator.length()));
    }

    private static boolean touches(
            String text, Arguments given, BiPredicate<String, String> touching) {
        Object wanted = given.require(0, "prefix");
        List<Object> any = wanted instanceof Tuple several ? several : List.of(wanted);
        String part = within(text, given);
        return any.stream().anyMatch(each -> touching.test(part, Values.text(each)));
    }

    /** The part of a text that a call's second and third argument bound. */
    private static String within(String text, Arguments given) {
        int length = Values.length(text);
        int begin = bound(given, 1, 0, length);
        int end = Math.max(begin, bound(given, 2, length, length));
        return text.substring(text.offsetByCodePoints(0, begin), text.offsetByCodePoints(0, end));
    }

    private static int bound(Arguments given, int place, int otherwise, int length) {
        Object asked = given.get(place, "", None.NONE);
        int at = asked == None.NONE ? otherwise : Values.index(asked);
        return Math.clamp(at < 0 ? at + length : at, 0, length);
    }

    static Object replace(String text, Arguments given, RenderBudget budget) {
        String old = Values.text(given.require(0, "old"));
        String other = Values.text(given.require(1, "new"));
        int most = given.whole(2, "count", -1);
        long found = old.isEmpty() ? text.length() + 1L : count(text, old);
        budget.text(text.length() + found * Math.max(0, other.length() - old.length()));
        if (most < 0 || most >= found) {
            return text.replace(old, other);
        }
        StringBuilder result = new StringBuilder();
        int begin = 0;
        for (int i = 0; i < most; i++) {
            int at = text.indexOf(old, begin);
            result.append(text, begin, at).append(other);
            begin = at + old.length();
        }
        return result.append(text.substring(begin)).toString();
    }

    private static String join(String text, Arguments given, RenderBudget budget) {
        List<Object> items = Values.items(given.require(0, "iterable"));
        long length = 0;
        for (Object item : items) {
            length += Values.text(item).length() + (long) text.length();
        }
        budget.text(length);
        return items.stream().map(Values::text).collect(Collectors.joining(text));
    }

    private static long place(
            String text, Arguments given, ToIntBiFunction<String, String> search) {
        String part = within(text, given);
        int at = search.applyAsInt(part, sep(given));
        return at < 0 ? -1 : bound(given, 1, 0, Values.length(text)) + part.codePointCount(0, at);
    }

    private static long known(long place) {
        if (place < 0) {
            throw TemplateException.failed("a text does not contain another");
        }
        return place;
    }

    private static long count(String text, String part) {
        long count = 0;
        for (int at = text.indexOf(part); at >= 0 && !part.isEmpty(); count++) {
            at = text.indexOf(part, at + part.length());
        }
        return part.isEmpty() ? Values.length(text) + 1L : count;
    }

    private static boolean cased(String text, String same) {
        return text.equals(same)
                && text.codePoints()
                        .anyMatch(c -> Character.isUpperCase(c) || Character.isLowerCase(c));
    }

    static String capitalized(String text) {
        if (text.isEmpty()) {
            return text;
        }
        int first = text.offsetByCodePoints(0, 1);
        return text.substring(0, first).toUpperCase(Locale.ROOT)
                + text.substring(first).toLowerCase(Locale.ROOT);
    }

    private static String titled(String text) {
        StringBuilder result = new StringBuilder(text.length());
        int[] before = {' '};
        text.codePoints()
                .forEach(c -> {
                    result.appendCodePoint(
                            Character.isLetter(before[0])
                                    ? Character.toLowerCase(c)
                                    : Character.toTitleCase(c));
                    before[0] = c;
                });
        return result.toString();
    }

    private static String filled(String text, Arguments given, char align, RenderBudget budget) {
        int width = given.whole(0, "width", 0);
        String with = Values.text(given.get(1, "fillchar", " "));
        budget.text((long) width * with.length());
        int missing = Math.max(0, width - Values.length(text));
        int before =
                switch (align) {
                    case '<' -> 0;
                    case '>' -> missing;
                    default -> missing / 2 + (missing & width & 1);
                };
        return with.repeat(before) + text + with.repeat(missing - before);
    }
}
