package coop.sahkar.worker.chattemplate;

import java.math.BigInteger;
import java.util.List;
import java.util.Map;

/** What stands behind {@code is}. */
final class JinjaTests {
    private final Operators operators;

    JinjaTests(Operators operators) {
        this.operators = operators;
    }

    boolean holds(String name, Object value, Arguments given) {
        return switch (name) {
            case "defined" -> !(value instanceof Undefined);
            case "undefined" -> value instanceof Undefined;
            case "none" -> value == None.NONE;
            case "true" -> Boolean.TRUE.equals(value);
            case "false" -> Boolean.FALSE.equals(value);
            case "boolean" -> value instanceof Boolean;
            case "integer" -> value instanceof Long || value instanceof BigInteger;
            case "float" -> value instanceof Double;
            case "number" -> Values.isNumber(value);
            case "string" -> Values.isText(value);
            case "escaped" -> value instanceof Markup;
            case "mapping" -> value instanceof Map;
            case "iterable", "sequence" ->
                    Values.isText(value)
                            || value instanceof List
                            || value instanceof Map
                            || value instanceof Undefined;
            case "callable" -> value instanceof Function;
            case "lower" -> cased("islower", value);
            case "upper" -> cased("isupper", value);
            case "odd" -> Math.abs(Values.number(value) % 2) == 1;
            case "even" -> Values.number(value) % 2 == 0;
            case "divisibleby" -> {
                long by = Values.whole(given.require(0, "num"));
                if (by == 0) {
                    throw TemplateException.failed("nothing is divisible by 0");
                }
                yield Values.whole(value) % by == 0;
            }
            case "sameas" -> same(value, given.require(0, "other"));
            case "filter" -> Filters.known(Values.text(value));
            default -> operators.compare(comparison(name), value, given.require(0, "other"));
        };
    }

    @SuppressWarnings("ReferenceEquality") // that is what 'sameas' asks
    private static boolean same(Object value, Object other) {
        boolean plain =
                value instanceof Boolean || value instanceof Long || value instanceof String;
        return plain ? value.equals(other) : value == other;
    }

    private boolean cased(String method, Object value) {
        return Boolean.TRUE.equals(
                StringMethods.call(method, PythonText.of(value), Arguments.NONE, operators.budget));
    }

    private static String comparison(String name) {
        return switch (name) {
            case "eq", "equalto" -> "==";
            case "ne" -> "!=";
            case "lt", "lessthan" -> "<";
            case "le" -> "<=";
            case "gt", "greaterthan" -> ">";
            case "ge" -> ">=";
            case "in" -> "in";
            case "==", "!=", "<", "<=", ">", ">=" -> name;
            default -> throw TemplateException.failed("there is no test '%s'", name);
        };
    }
}
