package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Expression.CallArguments;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Evaluates expressions. */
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

    Object evaluate(Expression expression, Scope scope) {
        budget.step();
        budget.enter();
        Object value =
                switch (expression) {
                    case Expression.Constant constant -> constant.value();
                    case Expression.Name name -> scope.get(name.name());
                    case Expression.ListOf list -> evaluateAll(list.items(), scope);
                    case Expression.TupleOf tuple -> new Tuple(evaluateAll(tuple.items(), scope));
                    case Expression.DictOf dict -> dict(dict, scope);
                    case Expression.Attribute part ->
                            access.attribute(evaluate(part.target(), scope), part.name());
                    case Expression.Item part ->
                            access.item(
                                    evaluate(part.target(), scope), evaluate(part.index(), scope));
                    case Expression.Slice slice ->
                            access.slice(
                                    evaluate(slice.target(), scope),
                                    evaluateOptional(slice.from(), scope),
                                    evaluateOptional(slice.to(), scope),
                                    evaluateOptional(slice.step(), scope));
                    case Expression.Call call ->
                            call(evaluate(call.function(), scope), arguments(call.args(), scope));
                    case Expression.Filter filter ->
                            filters.apply(
                                    filter.name(),
                                    evaluate(filter.operand(), scope),
                                    arguments(filter.args(), scope));
                    case Expression.Test check ->
                            new JinjaTests(operators)
                                    .test(
                                            check.name(),
                                            evaluate(check.operand(), scope),
                                            arguments(check.args(), scope));
                    case Expression.Sign sign ->
                            applySign(sign.minus(), evaluate(sign.operand(), scope));
                    case Expression.Binary binary -> binary(binary, scope);
                    case Expression.Concat concat -> concatenate(concat, scope);
                    case Expression.Comparison comparison -> compare(comparison, scope);
                    case Expression.Logic logic -> {
                        Object first = evaluate(logic.first(), scope);
                        yield Values.isTruthy(first) == logic.and()
                                ? evaluate(logic.second(), scope)
                                : first;
                    }
                    case Expression.Not not -> !Values.isTruthy(evaluate(not.operand(), scope));
                    case Expression.Conditional conditional -> {
                        if (Values.isTruthy(evaluate(conditional.test(), scope))) {
                            yield evaluate(conditional.then(), scope);
                        }
                        Object otherwise = evaluateOptional(conditional.otherwise(), scope);
                        yield otherwise != null
                                ? otherwise
                                : new Undefined("an inline if without 'else' evaluated to false");
                    }
                };
        budget.leave();
        return value;
    }

    private @Nullable Object evaluateOptional(@Nullable Expression expression, Scope scope) {
        return expression == null ? null : evaluate(expression, scope);
    }

    private List<Object> evaluateAll(List<Expression> expressions, Scope scope) {
        List<Object> values = new ArrayList<>(expressions.size());
        for (Expression expression : expressions) {
            values.add(evaluate(expression, scope));
        }
        return values;
    }

    private Map<Object, Object> dict(Expression.DictOf dict, Scope scope) {
        Map<Object, Object> map = new LinkedHashMap<>();
        for (Map.Entry<Expression, Expression> entry : dict.entries()) {
            Object key = Operators.key(evaluate(entry.getKey(), scope));
            map.put(key, evaluate(entry.getValue(), scope));
        }
        return map;
    }

    Arguments arguments(CallArguments args, Scope scope) {
        List<Object> positional = evaluateAll(args.positional(), scope);
        if (args.varargs() != null) {
            positional.addAll(Values.items(evaluate(args.varargs(), scope)));
        }
        Map<String, Object> named = new LinkedHashMap<>();
        for (Map.Entry<String, Expression> each : args.named()) {
            named.put(each.getKey(), evaluate(each.getValue(), scope));
        }
        if (args.kwargs() != null && evaluate(args.kwargs(), scope) instanceof Map<?, ?> map) {
            map.forEach((name, value) -> named.put(Values.text(name), value));
        }
        return new Arguments(positional, named);
    }

    static Object call(Object function, Arguments arguments) {
        return switch (function) {
            case Function callable -> callable.call(arguments);
            case Undefined undefined -> throw undefined.failure();
            default ->
                    throw TemplateException.failed(
                            "%s cannot be called", Values.typeName(function));
        };
    }

    private static Object applySign(boolean minus, Object value) {
        if (value instanceof Double number) {
            return minus ? -number : number;
        }
        long number = Values.toLong(value);
        return minus ? -number : number;
    }

    /**
     * Evaluates a left-nested chain iteratively, because templates contain very long {@code +}
     * chains.
     */
    private Object binary(Expression.Binary last, Scope scope) {
        List<Expression.Binary> chain = new ArrayList<>();
        Expression first = last;
        while (first instanceof Expression.Binary binary) {
            chain.add(binary);
            first = binary.first();
        }
        Object value = evaluate(first, scope);
        for (Expression.Binary next : chain.reversed()) {
            Object second = evaluate(next.second(), scope);
            value = operators.binary(next.operator(), value, second);
        }
        return value;
    }

    private Object concatenate(Expression.Concat concat, Scope scope) {
        StringBuilder text = new StringBuilder();
        for (Expression part : concat.parts()) {
            text.append(PythonText.str(evaluate(part, scope)));
            budget.chargeText(text.length());
        }
        return text.toString();
    }

    private Object compare(Expression.Comparison comparison, Scope scope) {
        Object first = evaluate(comparison.first(), scope);
        for (Expression.ComparisonOperand other : comparison.others()) {
            Object second = evaluate(other.value(), scope);
            if (!operators.compare(other.operator(), first, second)) {
                return false;
            }
            first = second;
        }
        return true;
    }
}
