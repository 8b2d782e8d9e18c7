package coop.sahkar.worker.chattemplate;

import java.math.BigInteger;
import java.util.List;
import java.util.Map;

/** Jinja's built-in tests, as in {@code value is defined}. */
final class JinjaTests {
    private final Operators operators;

    JinjaTests(Operators operators) {
        this.operators = operators;
    }

    boolean test(String name, Object value, Arguments args) {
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
            case "lower" -> hasCase("islower", value);
            case "upper" -> hasCase("isupper", value);
            case "odd" -> Math.abs(Values.toDouble(value) % 2) == 1;
            case "even" -> Values.toDouble(value) % 2 == 0;
            case "divisibleby" -> {
                long divisor = Values.toLong(args.require(0, "num"));
                if (divisor == 0) {
                    throw TemplateException.failed("divisibleby: division by zero");
                }
                yield Values.toLong(value) % divisor == 0;
            }
            case "sameas" -> same(value, args.require(0, "other"));
            case "filter" -> Filters.exists(Values.text(value));
            default -> operators.compare(comparison(name), value, args.require(0, "other"));
        };
    }

    @SuppressWarnings("ReferenceEquality") // 'sameas' tests identity
    private static boolean same(Object value, Object other) {
        boolean primitive =
                value instanceof Boolean || value instanceof Long || value instanceof String;
        return primitive ? value.equals(other) : value == other;
    }

    private boolean hasCase(String method, Object value) {
        return Boolean.TRUE.equals(
                StringMethods.call(
                        method, PythonText.str(value), Arguments.NONE, operators.budget));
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
