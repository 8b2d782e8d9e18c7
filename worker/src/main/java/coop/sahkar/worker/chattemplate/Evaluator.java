package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Expression.CallArguments;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Finds the values of expressions. */
final class Evaluator {
    private final RenderBudget budget;
    private final Operators operators;
    private final MemberAccess access;
    private final Filters filters;

    Evaluator(Operators operators) {
        this.budget = operators.budget;
        this.operators = operators;
        this.access = new MemberAccess(operators);
        this.filters = new Filters(operators, access);
    }

    Object value(Expression expression, Scope scope) {
        budget.step();
        budget.enter();
        Object value =
                switch (expression) {
                    case Expression.Constant constant -> constant.value();
                    case Expression.Name name -> scope.get(name.name());
                    case Expression.ListOf list -> values(list.items(), scope);
                    case Expression.TupleOf tuple -> new Tuple(values(tuple.items(), scope));
                    case Expression.DictOf dict -> dict(dict, scope);
                    case Expression.Attribute part ->
                            access.attribute(value(part.of(), scope), part.name());
                    case Expression.Item part ->
                            access.item(value(part.of(), scope), value(part.index(), scope));
                    case Expression.Slice slice ->
                            access.slice(
                                    value(slice.of(), scope),
                                    optional(slice.from(), scope),
                                    optional(slice.to(), scope),
                                    optional(slice.step(), scope));
                    case Expression.Call call ->
                            call(value(call.function(), scope), arguments(call.given(), scope));
                    case Expression.Filter filter ->
                            filters.apply(
                                    filter.name(),
                                    value(filter.of(), scope),
                                    arguments(filter.given(), scope));
                    case Expression.Test check ->
                            new JinjaTests(operators)
                                    .holds(
                                            check.name(),
                                            value(check.of(), scope),
                                            arguments(check.given(), scope));
                    case Expression.Sign sign -> signed(sign.minus(), value(sign.of(), scope));
                    case Expression.Binary binary -> binary(binary, scope);
                    case Expression.Concat joined -> joined(joined, scope);
                    case Expression.Comparison comparison -> compared(comparison, scope);
                    case Expression.Logic logic -> {
                        Object first = value(logic.first(), scope);
                        yield Values.truth(first) == logic.and()
                                ? value(logic.second(), scope)
                                : first;
                    }
                    case Expression.Not not -> !Values.truth(value(not.of(), scope));
                    case Expression.Conditional choice -> {
                        if (Values.truth(value(choice.test(), scope))) {
                            yield value(choice.then(), scope);
                        }
                        Object otherwise = optional(choice.otherwise(), scope);
                        yield otherwise != null
                                ? otherwise
                                : new Undefined("a condition without 'else' did not hold");
                    }
                };
        budget.leave();
        return value;
    }

    private @Nullable Object optional(@Nullable Expression expression, Scope scope) {
        return expression == null ? null : value(expression, scope);
    }

    private List<Object> values(List<Expression> expressions, Scope scope) {
        List<Object> values = new ArrayList<>(expressions.size());
        for (Expression expression : expressions) {
            values.add(value(expression, scope));
        }
        return values;
    }

    private Map<Object, Object> dict(Expression.DictOf dict, Scope scope) {
        Map<Object, Object> map = new LinkedHashMap<>();
        for (Map.Entry<Expression, Expression> entry : dict.entries()) {
            Object key = Operators.key(value(entry.getKey(), scope));
            map.put(key, value(entry.getValue(), scope));
        }
        return map;
    }

    Arguments arguments(CallArguments given, Scope scope) {
        List<Object> positional = values(given.positional(), scope);
        if (given.all() != null) {
            positional.addAll(Values.items(value(given.all(), scope)));
        }
        Map<String, Object> named = new LinkedHashMap<>();
        for (Map.Entry<String, Expression> each : given.named()) {
            named.put(each.getKey(), value(each.getValue(), scope));
        }
        if (given.allNamed() != null && value(given.allNamed(), scope) instanceof Map<?, ?> map) {
            map.forEach((name, value) -> named.put(Values.text(name), value));
        }
        return new Arguments(positional, named);
    }

    static Object call(Object function, Arguments arguments) {
        return switch (function) {
            case Function known -> known.call(arguments);
            case Undefined undefined -> throw undefined.failure();
            default -> throw TemplateException.failed("%s cannot be called", Values.type(function));
        };
    }

    private static Object signed(boolean minus, Object value) {
        if (value instanceof Double number) {
            return minus ? -number : number;
        }
        long number = Values.whole(value);
        return minus ? -number : number;
    }

    /** Goes down to the first of many parts without a call for each: templates add long rows. */
    private Object binary(Expression.Binary last, Scope scope) {
        List<Expression.Binary> row = new ArrayList<>();
        Expression first = last;
        while (first instanceof Expression.Binary binary) {
            row.add(binary);
            first = binary.first();
        }
        Object value = value(first, scope);
        for (Expression.Binary next : row.reversed()) {
            Object second = value(next.second(), scope);
            value = operators.binary(next.operator(), value, second);
        }
        return value;
    }

    private Object joined(Expression.Concat joined, Scope scope) {
        StringBuilder text = new StringBuilder();
        for (Expression part : joined.parts()) {
            text.append(PythonText.of(value(part, scope)));
            budget.text(text.length());
        }
        return text.toString();
    }

    private Object compared(Expression.Comparison comparison, Scope scope) {
        Object first = value(comparison.first(), scope);
        for (Expression.ComparisonOperand other : comparison.others()) {
            Object second = value(other.value(), scope);
            if (!operators.compare(other.operator(), first, second)) {
                return false;
            }
            first = second;
        }
        return true;
    }
}
