package coop.sahkar.worker.chattemplate;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** An expression node of a template's syntax tree. */
sealed interface Expression {
    /** A number, string, boolean or {@code none} literal. */
    record Constant(Object value) implements Expression {}

    /** A variable reference. */
    record Name(String name) implements Expression {}

    /** {@code [a, b]} */
    record ListOf(List<Expression> items) implements Expression {}

    /** {@code (a, b)} */
    record TupleOf(List<Expression> items) implements Expression {}

    /** {@code {key: value}} */
    record DictOf(List<Map.Entry<Expression, Expression>> entries) implements Expression {}

    /** {@code target.name} */
    record Attribute(Expression target, String name) implements Expression {}

    /** {@code target[index]} */
    record Item(Expression target, Expression index) implements Expression {}

    /** {@code target[from:to:step]} */
    record Slice(
            Expression target,
            @Nullable Expression from,
            @Nullable Expression to,
            @Nullable Expression step)
            implements Expression {}

    /** {@code function(…)} */
    record Call(Expression function, CallArguments args) implements Expression {}

    /** {@code operand | name(…)} */
    record Filter(Expression operand, String name, CallArguments args) implements Expression {}

    /** {@code operand is name(…)} */
    record Test(Expression operand, String name, CallArguments args) implements Expression {}

    /** {@code -operand}, {@code +operand} */
    record Sign(boolean minus, Expression operand) implements Expression {}

    /** {@code first + second} and the other binary arithmetic operators. */
    record Binary(String operator, Expression first, Expression second) implements Expression {}

    /** {@code a ~ b ~ c} */
    record Concat(List<Expression> parts) implements Expression {}

    /** {@code first < second < third}: each value is compared with the next. */
    record Comparison(Expression first, List<ComparisonOperand> others) implements Expression {}

    /** {@code and}, {@code or}: short-circuits and yields the deciding operand. */
    record Logic(boolean and, Expression first, Expression second) implements Expression {}

    /** {@code not operand} */
    record Not(Expression operand) implements Expression {}

    /** {@code then if test else otherwise} */
    record Conditional(Expression test, Expression then, @Nullable Expression otherwise)
            implements Expression {}

    /** A comparison operator and its right-hand operand. */
    record ComparisonOperand(String operator, Expression value) {}

    /**
     * The unevaluated arguments of a call.
     *
     * @param varargs the {@code *args} expression
     * @param kwargs the {@code **kwargs} expression
     */
    record CallArguments(
            List<Expression> positional,
            List<Map.Entry<String, Expression>> named,
            @Nullable Expression varargs,
            @Nullable Expression kwargs) {
        static final CallArguments EMPTY = new CallArguments(List.of(), List.of(), null, null);
    }
}
