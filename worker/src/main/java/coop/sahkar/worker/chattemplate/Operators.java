package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** What Python's operators make of two values, and at what cost. */
final class Operators {
    final RenderBudget budget;

    Operators(RenderBudget budget) {
        this.budget = budget;
    }

    Object binary(String operator, Object first, Object second) {
        for (Object each : List.of(first, second)) {
            if (each instanceof Undefined undefined) {
                throw undefined.failure();
            }
        }
        if (operator.equals("%") && Values.isText(first)) {
            return StringFormatting.percent(first, second, budget);
        }
        if (operator.equals("+") && !Values.isNumber(first)) {
            return joined(first, second);
        }
        if (operator.equals("*") && !(Values.isNumber(first) && Values.isNumber(second))) {
            return Values.isNumber(first)
                    ? repeated(second, Values.index(first))
                    : repeated(first, Values.index(second));
        }
        if (!Values.isNumber(first) || !Values.isNumber(second)) {
            throw TemplateException.failed(
                    "'%s' cannot take %s and %s",
                    operator, Values.type(first), Values.type(second));
        }
        boolean whole =
                !(first instanceof Double) && !(second instanceof Double) && !operator.equals("/");
        return whole
                ? whole(operator, Values.whole(first), Values.whole(second))
                : real(operator, Values.number(first), Values.number(second));
    }

    private Object joined(Object first, Object second) {
        if (Values.isText(first) && Values.isText(second)) {
            if (first instanceof Markup || second instanceof Markup) {
                return new Markup(Markup.escaped(first).text() + Markup.escaped(second).text());
            }
            String begin = Values.text(first);
            String end = Values.text(second);
            budget.text((long) begin.length() + end.length());
            return begin + end;
        }
        if (first instanceof List<?> some
                && second instanceof List<?> more
                && first instanceof Tuple == second instanceof Tuple) {
            budget.steps((long) some.size() + more.size());
            List<Object> all = new ArrayList<>(some);
            all.addAll(more);
            return first instanceof Tuple ? new Tuple(all) : all;
        }
        throw TemplateException.failed(
                "'+' cannot join %s and %s", Values.type(first), Values.type(second));
    }

    private Object repeated(Object value, int times) {
        if (Values.isText(value)) {
            String text = Values.text(value);
            budget.text((long) text.length() * Math.max(0, times));
            String all = text.repeat(Math.max(0, times));
            return value instanceof Markup ? new Markup(all) : all;
        }
        if (!(value instanceof List<?> list)) {
            throw TemplateException.failed("'*' cannot repeat %s", Values.type(value));
        }
        budget.steps((long) list.size() * Math.max(0, times));
        List<Object> all = new ArrayList<>();
        for (int i = 0; i < times; i++) {
            all.addAll(list);
        }
        return value instanceof Tuple ? new Tuple(all) : all;
    }

    private static Object whole(String operator, long first, long second) {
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
            throw TemplateException.failed("%d %s %d has no result here", first, operator, second);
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

    private static Object real(String operator, double first, double second) {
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
            boolean real = first instanceof Double || second instanceof Double;
            return real
                    ? Values.number(first) == Values.number(second)
                    : Objects.equals(comparable(first), comparable(second));
        }
        if (Values.isText(first) && Values.isText(second)) {
            return Values.text(first).equals(Values.text(second));
        }
        if (first instanceof List<?> some && second instanceof List<?> more) {
            if (some.size() != more.size() || first instanceof Tuple != second instanceof Tuple) {
                return false;
            }
            for (int i = 0; i < some.size(); i++) {
                if (!equal(some.get(i), more.get(i))) {
                    return false;
                }
            }
            return true;
        }
        if (first instanceof Map<?, ?> some && second instanceof Map<?, ?> more) {
            return some.size() == more.size()
                    && some.entrySet().stream()
                            .allMatch(entry ->
                                    more.containsKey(entry.getKey())
                                            && equal(entry.getValue(), more.get(entry.getKey())));
        }
        return first instanceof Undefined ? second instanceof Undefined : first.equals(second);
    }

    private static Object comparable(Object number) {
        return number instanceof Boolean ? Values.whole(number) : number;
    }

    /** {@code item in container} */
    boolean contains(Object container, Object item) {
        return switch (container) {
            case String text -> text.contains(Values.text(item));
            case Markup markup -> markup.text().contains(Values.text(item));
            case Map<?, ?> map -> map.containsKey(key(item));
            default -> {
                for (Object each : Values.items(container)) {
                    if (equal(each, item)) {
                        yield true;
                    }
                }
                yield false;
            }
        };
    }

    /** A value as dicts know it. */
    static Object key(Object value) {
        return value instanceof Markup markup ? markup.text() : value;
    }

    /** Less than 0, 0, or more, as the first comes before, with, or behind the second. */
    int order(Object first, Object second) {
        budget.step();
        if (Values.isNumber(first) && Values.isNumber(second)) {
            return first instanceof Long a && second instanceof Long b
                    ? Long.compare(a, b)
                    : Double.compare(Values.number(first), Values.number(second));
        }
        if (Values.isText(first) && Values.isText(second)) {
            int[] some = Values.text(first).codePoints().toArray();
            int[] more = Values.text(second).codePoints().toArray();
            return Arrays.compare(some, more);
        }
        if (first instanceof List<?> some && second instanceof List<?> more) {
            for (int i = 0; i < Math.min(some.size(), more.size()); i++) {
                if (!equal(some.get(i), more.get(i))) {
                    return order(some.get(i), more.get(i));
                }
            }
            return Integer.compare(some.size(), more.size());
        }
        for (Object each : List.of(first, second)) {
            if (each instanceof Undefined undefined) {
                throw undefined.failure();
            }
        }
        throw TemplateException.failed(
                "%s and %s cannot be compared", Values.type(first), Values.type(second));
    }
}
