package coop.sahkar.worker.chattemplate;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Python semantics for template values: {@link String}, {@link Long}, {@link Double}, {@link
 * Boolean}, {@link None}, {@link List}, {@link Map}, and a few types of this package. Other types
 * and null never occur.
 */
final class Values {
    private Values() {}

    /** Converts what JSON libraries produce: maps, lists, strings, numbers, booleans and null. */
    static Object fromJava(@Nullable Object source) {
        return switch (source) {
            case null -> None.NONE;
            case Map<?, ?> map -> {
                Map<Object, Object> copy = new LinkedHashMap<>();
                map.forEach((key, value) -> copy.put(fromJava(key), fromJava(value)));
                yield copy;
            }
            case List<?> list -> {
                List<Object> copy = new ArrayList<>(list.size());
                list.forEach(item -> copy.add(fromJava(item)));
                yield copy;
            }
            case Double number -> number;
            case Float number -> number.doubleValue();
            case BigInteger number -> number;
            case Number number -> number.longValue();
            default -> source;
        };
    }

    static boolean isTruthy(Object value) {
        return switch (value) {
            case Boolean bool -> bool;
            case None _, Undefined _ -> false;
            case String text -> !text.isEmpty();
            case Markup markup -> !markup.text().isEmpty();
            case Number number -> number.doubleValue() != 0;
            case List<?> list -> !list.isEmpty();
            case Map<?, ?> map -> !map.isEmpty();
            default -> true;
        };
    }

    static boolean isText(Object value) {
        return value instanceof String || value instanceof Markup;
    }

    /** Returns a string value; throws for any other type. */
    static String text(Object value) {
        return switch (value) {
            case String text -> text;
            case Markup markup -> markup.text();
            case Undefined undefined -> throw undefined.failure();
            default ->
                    throw TemplateException.failed(
                            "expected a string, found %s %s", typeName(value), abbreviate(value));
        };
    }

    /** Returns an integer value; booleans count as 0 and 1. */
    static long toLong(Object value) {
        return switch (value) {
            case Long number -> number;
            case Boolean bool -> bool ? 1 : 0;
            case Undefined undefined -> throw undefined.failure();
            default ->
                    throw TemplateException.failed(
                            "expected an integer, found %s %s", typeName(value), abbreviate(value));
        };
    }

    static int toInt(Object value) {
        return Math.clamp(toLong(value), Integer.MIN_VALUE, Integer.MAX_VALUE);
    }

    static double toDouble(Object value) {
        return switch (value) {
            case Boolean bool -> bool ? 1 : 0;
            case Number number -> number.doubleValue();
            case Undefined undefined -> throw undefined.failure();
            default ->
                    throw TemplateException.failed(
                            "expected a number, found %s %s", typeName(value), abbreviate(value));
        };
    }

    static boolean isNumber(Object value) {
        return value instanceof Number || value instanceof Boolean;
    }

    /** Returns the items that a {@code for} loop over the value yields. */
    static List<Object> items(Object value) {
        return switch (value) {
            case List<?> list -> unchecked(list);
            case Map<?, ?> map -> new ArrayList<>(map.keySet());
            case String text -> characters(text);
            case Markup markup -> characters(markup.text());
            case Undefined _ -> List.of();
            default ->
                    throw TemplateException.failed("%s cannot be iterated over", typeName(value));
        };
    }

    @SuppressWarnings("unchecked") // all template lists hold Object
    private static List<Object> unchecked(List<?> list) {
        return (List<Object>) list;
    }

    private static List<Object> characters(String text) {
        List<Object> characters = new ArrayList<>(text.length());
        text.codePoints().forEach(c -> characters.add(Character.toString(c)));
        return characters;
    }

    /** {@code len(value)}; strings are measured in code points. */
    static int length(Object value) {
        return switch (value) {
            case String text -> text.codePointCount(0, text.length());
            case Markup markup -> length(markup.text());
            case List<?> list -> list.size();
            case Map<?, ?> map -> map.size();
            case Undefined _ -> 0;
            default -> throw TemplateException.failed("%s has no length", typeName(value));
        };
    }

    /** Returns the value's Python type name. */
    static String typeName(Object value) {
        return switch (value) {
            case String _ -> "str";
            case Markup _ -> "Markup";
            case Long _, BigInteger _ -> "int";
            case Double _ -> "float";
            case Boolean _ -> "bool";
            case None _ -> "None";
            case Undefined _ -> "Undefined";
            case Tuple _ -> "tuple";
            case List<?> _ -> "list";
            case Map<?, ?> _ -> "dict";
            case Namespace _ -> "Namespace";
            case Function _ -> "function";
            default -> value.getClass().getSimpleName();
        };
    }

    private static String abbreviate(Object value) {
        String repr = value == None.NONE ? "" : PythonText.repr(value);
        return repr.length() <= 40 ? repr : repr.substring(0, 40) + "…";
    }
}
