package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Implements Python's operators, charging their cost to the render budget. */
final class Operators {
    final RenderBudget budget;

    Operators(RenderBudget budget) {
        this.budget = budget;
    }

    Object binary(String operator, Object first, Object second) {
        for (Object operand : List.of(first, second)) {
            if (operand instanceof Undefined undefined) {
                throw undefined.failure();
            }
        }
        if (operator.equals("%") && Values.isText(first)) {
            return StringFormatting.percent(first, second, budget);
        }
        if (operator.equals("+") && !Values.isNumber(first)) {
            return concatenate(first, second);
        }
        if (operator.equals("*") && !(Values.isNumber(first) && Values.isNumber(second))) {
            return Values.isNumber(first)
                    ? repeat(second, Values.toInt(first))
                    : repeat(first, Values.toInt(second));
        }
        if (!Values.isNumber(first) || !Values.isNumber(second)) {
            throw TemplateException.failed(
                    "unsupported operand types for '%s': %s and %s",
                    operator, Values.typeName(first), Values.typeName(second));
        }
        boolean integral =
                !(first instanceof Double) && !(second instanceof Double) && !operator.equals("/");
        return integral
                ? integerOp(operator, Values.toLong(first), Values.toLong(second))
                : floatOp(operator, Values.toDouble(first), Values.toDouble(second));
    }

    private Object concatenate(Object first, Object second) {
        if (Values.isText(first) && Values.isText(second)) {
            if (first instanceof Markup || second instanceof Markup) {
                return new Markup(Markup.escape(first).text() + Markup.escape(second).text());
            }
            String leftText = Values.text(first);
            String rightText = Values.text(second);
            budget.chargeText((long) leftText.length() + rightText.length());
            return leftText + rightText;
        }
        if (first instanceof List<?> left
                && second instanceof List<?> right
                && first instanceof Tuple == second instanceof Tuple) {
            budget.steps((long) left.size() + right.size());
            List<Object> result = new ArrayList<>(left);
            result.addAll(right);
            return first instanceof Tuple ? new Tuple(result) : result;
        }
        throw TemplateException.failed(
                "'+' cannot join %s and %s", Values.typeName(first), Values.typeName(second));
    }

    private Object repeat(Object value, int times) {
        if (Values.isText(value)) {
            String text = Values.text(value);
            budget.chargeText((long) text.length() * Math.max(0, times));
            String result = text.repeat(Math.max(0, times));
            return value instanceof Markup ? new Markup(result) : result;
        }
        if (!(value instanceof List<?> list)) {
            throw TemplateException.failed("'*' cannot repeat %s", Values.typeName(value));
        }
        budget.steps((long) list.size() * Math.max(0, times));
        List<Object> result = new ArrayList<>();
        for (int i = 0; i < times; i++) {
            result.addAll(list);
        }
        return value instanceof Tuple ? new Tuple(result) : result;
    }

    private static Object integerOp(String operator, long first, long second) {
        try {
            return switch (operator) {
                case "+" -> Math.addExact(first, second);
                case "-" -> Math.subtractExact(first, second);
                case "*" -> Math.multiplyExact(first, second);
                case "//" -> Math.floorDiv(first, second);
                case "%" -> Math.floorMod(first, second);
                default -> power(first, second);
            };
        } catch (ArithmeticException e) {
            throw TemplateException.failed(
                    "%d %s %d overflows or divides by zero", first, operator, second);
        }
    }

    private static Object power(long base, long exponent) {
        if (exponent < 0) {
            return Math.pow((double) base, (double) exponent);
        }
        long result = 1;
        for (long i = 0; i < exponent && result != 0 && !(base == 1); i++) {
            result = Math.multiplyExact(result, base);
            if (base == -1 && i > 1) {
                return exponent % 2 == 0 ? 1L : -1L;
            }
        }
        return result;
    }

    private static Object floatOp(String operator, double first, double second) {
        if (second == 0 && "//%".contains(operator)) {
            throw TemplateException.failed("division by zero");
        }
        return switch (operator) {
            case "+" -> first + second;
            case "-" -> first - second;
            case "*" -> first * second;
            case "/" -> first / second;
            case "//" -> Math.floor(first / second);
            case "%" -> first - Math.floor(first / second) * second;
            default -> Math.pow(first, second);
        };
    }

    boolean compare(String operator, Object first, Object second) {
        return switch (operator) {
            case "==" -> equal(first, second);
            case "!=" -> !equal(first, second);
            case "in" -> contains(second, first);
            case "not in" -> !contains(second, first);
            case "<" -> order(first, second) < 0;
            case "<=" -> order(first, second) <= 0;
            case ">" -> order(first, second) > 0;
            default -> order(first, second) >= 0;
        };
    }

    boolean equal(Object first, Object second) {
        budget.step();
        if (Values.isNumber(first) && Values.isNumber(second)) {
            boolean floating = first instanceof Double || second instanceof Double;
            return floating
                    ? Values.toDouble(first) == Values.toDouble(second)
                    : Objects.equals(comparable(first), comparable(second));
        }
        if (Values.isText(first) && Values.isText(second)) {
            return Values.text(first).equals(Values.text(second));
        }
        if (first instanceof List<?> left && second instanceof List<?> right) {
            if (left.size() != right.size() || first instanceof Tuple != second instanceof Tuple) {
                return false;
            }
            for (int i = 0; i < left.size(); i++) {
                if (!equal(left.get(i), right.get(i))) {
                    return false;
                }
            }
            return true;
        }
        if (first instanceof Map<?, ?> left && second instanceof Map<?, ?> right) {
            return left.size() == right.size()
                    && left.entrySet().stream()
                            .allMatch(entry ->
                                    right.containsKey(entry.getKey())
                                            && equal(entry.getValue(), right.get(entry.getKey())));
        }
        return first instanceof Undefined ? second instanceof Undefined : first.equals(second);
    }

    private static Object comparable(Object number) {
        return number instanceof Boolean ? Values.toLong(number) : number;
    }

    /** {@code item in container} */
    boolean contains(Object container, Object item) {
        return switch (container) {
            case String text -> text.contains(Values.text(item));
            case Markup markup -> markup.text().contains(Values.text(item));
            case Map<?, ?> map -> map.containsKey(key(item));
            default -> {
                for (Object element : Values.items(container)) {
                    if (equal(element, item)) {
                        yield true;
                    }
                }
                yield false;
            }
        };
    }

    /** Normalizes a value for use as a dict key. */
    static Object key(Object value) {
        return value instanceof Markup markup ? markup.text() : value;
    }

    /** Compares two values like {@link java.util.Comparator#compare}. */
    int order(Object first, Object second) {
        budget.step();
        if (Values.isNumber(first) && Values.isNumber(second)) {
            return first instanceof Long a && second instanceof Long b
                    ? Long.compare(a, b)
                    : Double.compare(Values.toDouble(first), Values.toDouble(second));
        }
        if (Values.isText(first) && Values.isText(second)) {
            int[] left = Values.text(first).codePoints().toArray();
            int[] right = Values.text(second).codePoints().toArray();
            return Arrays.compare(left, right);
        }
        if (first instanceof List<?> left && second instanceof List<?> right) {
            for (int i = 0; i < Math.min(left.size(), right.size()); i++) {
                if (!equal(left.get(i), right.get(i))) {
                    return order(left.get(i), right.get(i));
                }
            }
            return Integer.compare(left.size(), right.size());
        }
        for (Object operand : List.of(first, second)) {
            if (operand instanceof Undefined undefined) {
                throw undefined.failure();
            }
        }
        throw TemplateException.failed(
                "%s and %s cannot be compared", Values.typeName(first), Values.typeName(second));
    }
}
