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

/** The methods of Python's {@code str}. */
final class StringMethods {
    private static final Map<String, Method> METHODS = new HashMap<>();

    private interface Method {
        Object call(String text, Arguments args, RenderBudget budget);
    }

    static {
        registerTransform("lower", text -> text.toLowerCase(Locale.ROOT));
        registerTransform(
                "casefold", text -> text.toUpperCase(Locale.ROOT).toLowerCase(Locale.ROOT));
        registerTransform("upper", text -> text.toUpperCase(Locale.ROOT));
        registerTransform("capitalize", StringMethods::capitalize);
        registerTransform("title", StringMethods::title);
        METHODS.put("strip", (text, args, _) -> strip(text, args.text(0, "chars"), true, true));
        METHODS.put("lstrip", (text, args, _) -> strip(text, args.text(0, "chars"), true, false));
        METHODS.put("rstrip", (text, args, _) -> strip(text, args.text(0, "chars"), false, true));
        METHODS.put("split", (text, args, _) -> split(text, args, false));
        METHODS.put("rsplit", (text, args, _) -> split(text, args, true));
        METHODS.put("splitlines", (text, args, _) -> lines(text, args.flag(0, "keepends")));
        METHODS.put(
                "partition",
                (text, args, _) -> partition(text, args, text.indexOf(substringArg(args))));
        METHODS.put(
                "rpartition",
                (text, args, _) -> {
                    int index = text.lastIndexOf(substringArg(args));
                    return index < 0 ? Tuple.of("", "", text) : partition(text, args, index);
                });
        METHODS.put("startswith", (text, args, _) -> matchesAffix(text, args, String::startsWith));
        METHODS.put("endswith", (text, args, _) -> matchesAffix(text, args, String::endsWith));
        METHODS.put("replace", StringMethods::replace);
        METHODS.put("join", StringMethods::join);
        METHODS.put("find", (text, args, _) -> indexOf(text, args, String::indexOf));
        METHODS.put("rfind", (text, args, _) -> indexOf(text, args, String::lastIndexOf));
        METHODS.put("index", (text, args, _) -> requireFound(indexOf(text, args, String::indexOf)));
        METHODS.put(
                "rindex",
                (text, args, _) -> requireFound(indexOf(text, args, String::lastIndexOf)));
        METHODS.put("count", (text, args, _) -> count(slice(text, args), substringArg(args)));
        METHODS.put(
                "removeprefix",
                (text, args, _) -> {
                    String begin = substringArg(args);
                    return text.startsWith(begin) ? text.substring(begin.length()) : text;
                });
        METHODS.put(
                "removesuffix",
                (text, args, _) -> {
                    String end = substringArg(args);
                    return text.endsWith(end)
                            ? text.substring(0, text.length() - end.length())
                            : text;
                });
        METHODS.put("format", StringFormatting::braces);
        METHODS.put(
                "zfill",
                (text, args, budget) -> {
                    int width = args.integer(0, "width", 0);
                    budget.chargeText(width);
                    return new FormatSpec("0", '=', '-', false, width, "", -1, 's').format(text);
                });
        METHODS.put("ljust", (text, args, budget) -> pad(text, args, '<', budget));
        METHODS.put("rjust", (text, args, budget) -> pad(text, args, '>', budget));
        METHODS.put("center", (text, args, budget) -> pad(text, args, '^', budget));
        registerPredicate("isdigit", Character::isDigit);
        registerPredicate("isnumeric", Character::isDigit);
        registerPredicate("isdecimal", Character::isDigit);
        registerPredicate("isalpha", Character::isLetter);
        registerPredicate("isalnum", Character::isLetterOrDigit);
        registerPredicate("isspace", PythonText::isSpace);
        METHODS.put("isupper", (text, _, _) -> hasCase(text, text.toUpperCase(Locale.ROOT)));
        METHODS.put("islower", (text, _, _) -> hasCase(text, text.toLowerCase(Locale.ROOT)));
    }

    private StringMethods() {}

    private static void registerTransform(String name, UnaryOperator<String> transform) {
        METHODS.put(name, (text, _, _) -> transform.apply(text));
    }

    private static void registerPredicate(String name, IntPredicate predicate) {
        METHODS.put(name, (text, _, _) -> !text.isEmpty() && text.codePoints().allMatch(predicate));
    }

    /** Returns the method bound to a string; null if there is no such method. */
    static @Nullable Function find(String name, Object text, RenderBudget budget) {
        Method method = METHODS.get(name);
        if (method == null) {
            return null;
        }
        return args -> {
            budget.chargeText(Values.text(text).length());
            Object result = method.call(Values.text(text), args, budget);
            return text instanceof Markup && result instanceof String converted
                    ? new Markup(converted)
                    : result;
        };
    }

    static Object call(String name, Object text, Arguments args, RenderBudget budget) {
        Function method = find(name, text, budget);
        if (method == null) {
            throw TemplateException.failed("str has no method '%s'", name);
        }
        return method.call(args);
    }

    private static String substringArg(Arguments args) {
        return Values.text(args.require(0, "sub"));
    }

    static String strip(String text, @Nullable String characters, boolean begin, boolean end) {
        if (characters == null) {
            String rest = begin ? PythonText.stripStart(text) : text;
            return end ? PythonText.stripEnd(rest) : rest;
        }
        int[] codePoints = text.codePoints().toArray();
        int from = 0;
        int to = codePoints.length;
        while (begin && from < to && characters.indexOf(codePoints[from]) >= 0) {
            from++;
        }
        while (end && to > from && characters.indexOf(codePoints[to - 1]) >= 0) {
            to--;
        }
        return new String(codePoints, from, to - from);
    }

    private static List<Object> split(String text, Arguments args, boolean fromEnd) {
        String separator = args.text(0, "sep");
        int maxCount = args.integer(1, "maxsplit", -1);
        int splitsLeft = maxCount < 0 ? Integer.MAX_VALUE : maxCount;
        if (separator != null && separator.isEmpty()) {
            throw TemplateException.failed("split: empty separator");
        }
        List<Object> parts = new ArrayList<>();
        String rest = text;
        while (true) {
            if (separator == null) {
                rest = fromEnd ? PythonText.stripEnd(rest) : PythonText.stripStart(rest);
                if (rest.isEmpty()) {
                    break;
                }
            }
            int[] match = splitsLeft-- > 0 ? findSeparator(rest, separator, fromEnd) : null;
            if (match == null) {
                parts.add(rest);
                break;
            }
            parts.add(fromEnd ? rest.substring(match[1]) : rest.substring(0, match[0]));
            rest = fromEnd ? rest.substring(0, match[0]) : rest.substring(match[1]);
        }
        return fromEnd ? parts.reversed() : parts;
    }

    /** Returns the start and end of the next separator; null if there is none. */
    private static int @Nullable [] findSeparator(
            String text, @Nullable String separator, boolean fromEnd) {
        if (separator != null) {
            int index = fromEnd ? text.lastIndexOf(separator) : text.indexOf(separator);
            return index < 0 ? null : new int[] {index, index + separator.length()};
        }
        for (int i = 0; i < text.length(); i++) {
            int index = fromEnd ? text.length() - 1 - i : i;
            if (PythonText.isSpace(text.charAt(index))) {
                return new int[] {index, index + 1};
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
                boolean crlf = c == '\r' && i + 1 < text.length() && text.charAt(i + 1) == '\n';
                int end = crlf ? i + 2 : i + 1;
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

    private static Tuple partition(String text, Arguments args, int index) {
        String separator = substringArg(args);
        return index < 0
                ? Tuple.of(text, "", "")
                : Tuple.of(
                        text.substring(0, index),
                        separator,
                        text.substring(index + separator.length()));
    }

    private static boolean matchesAffix(
            String text, Arguments args, BiPredicate<String, String> matcher) {
        Object affix = args.require(0, "prefix");
        List<Object> candidates = affix instanceof Tuple tuple ? tuple : List.of(affix);
        String part = slice(text, args);
        return candidates.stream().anyMatch(each -> matcher.test(part, Values.text(each)));
    }

    /** Returns the substring selected by the call's optional start and end arguments. */
    private static String slice(String text, Arguments args) {
        int length = Values.length(text);
        int begin = bound(args, 1, 0, length);
        int end = Math.max(begin, bound(args, 2, length, length));
        return text.substring(text.offsetByCodePoints(0, begin), text.offsetByCodePoints(0, end));
    }

    private static int bound(Arguments args, int position, int fallback, int length) {
        Object requested = args.get(position, "", None.NONE);
        int index = requested == None.NONE ? fallback : Values.toInt(requested);
        return Math.clamp(index < 0 ? index + length : index, 0, length);
    }

    static Object replace(String text, Arguments args, RenderBudget budget) {
        String old = Values.text(args.require(0, "old"));
        String replacement = Values.text(args.require(1, "new"));
        int maxCount = args.integer(2, "count", -1);
        long found = old.isEmpty() ? text.length() + 1L : count(text, old);
        budget.chargeText(text.length() + found * Math.max(0, replacement.length() - old.length()));
        if (maxCount < 0 || maxCount >= found) {
            return text.replace(old, replacement);
        }
        StringBuilder result = new StringBuilder();
        int begin = 0;
        for (int i = 0; i < maxCount; i++) {
            int index = text.indexOf(old, begin);
            result.append(text, begin, index).append(replacement);
            begin = index + old.length();
        }
        return result.append(text.substring(begin)).toString();
    }

    private static String join(String text, Arguments args, RenderBudget budget) {
        List<Object> items = Values.items(args.require(0, "iterable"));
        long length = 0;
        for (Object item : items) {
            length += Values.text(item).length() + (long) text.length();
        }
        budget.chargeText(length);
        return items.stream().map(Values::text).collect(Collectors.joining(text));
    }

    private static long indexOf(
            String text, Arguments args, ToIntBiFunction<String, String> search) {
        String part = slice(text, args);
        int index = search.applyAsInt(part, substringArg(args));
        return index < 0
                ? -1
                : bound(args, 1, 0, Values.length(text)) + part.codePointCount(0, index);
    }

    private static long requireFound(long position) {
        if (position < 0) {
            throw TemplateException.failed("substring not found");
        }
        return position;
    }

    private static long count(String text, String part) {
        long count = 0;
        for (int index = text.indexOf(part); index >= 0 && !part.isEmpty(); count++) {
            index = text.indexOf(part, index + part.length());
        }
        return part.isEmpty() ? Values.length(text) + 1L : count;
    }

    private static boolean hasCase(String text, String converted) {
        return text.equals(converted)
                && text.codePoints()
                        .anyMatch(c -> Character.isUpperCase(c) || Character.isLowerCase(c));
    }

    static String capitalize(String text) {
        if (text.isEmpty()) {
            return text;
        }
        int first = text.offsetByCodePoints(0, 1);
        return text.substring(0, first).toUpperCase(Locale.ROOT)
                + text.substring(first).toLowerCase(Locale.ROOT);
    }

    private static String title(String text) {
        StringBuilder result = new StringBuilder(text.length());
        int[] previous = {' '};
        text.codePoints()
                .forEach(c -> {
                    result.appendCodePoint(
                            Character.isLetter(previous[0])
                                    ? Character.toLowerCase(c)
                                    : Character.toTitleCase(c));
                    previous[0] = c;
                });
        return result.toString();
    }

    private static String pad(String text, Arguments args, char align, RenderBudget budget) {
        int width = args.integer(0, "width", 0);
        String fill = Values.text(args.get(1, "fillchar", " "));
        budget.chargeText((long) width * fill.length());
        int missing = Math.max(0, width - Values.length(text));
        int leftPadding =
                switch (align) {
                    case '<' -> 0;
                    case '>' -> missing;
                    default -> missing / 2 + (missing & width & 1);
                };
        return fill.repeat(leftPadding) + text + fill.repeat(missing - leftPadding);
    }
}
