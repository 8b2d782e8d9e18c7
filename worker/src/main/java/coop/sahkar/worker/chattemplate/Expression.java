package coop.sahkar.worker.chattemplate;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** What has a value. */
sealed interface Expression {
    /** A number, a text, true, false or none. */
    record Constant(Object value) implements Expression {}

    /** What a name stands for. */
    record Name(String name) implements Expression {}

    /** {@code [a, b]} */
    record ListOf(List<Expression> items) implements Expression {}

    /** {@code (a, b)} */
    record TupleOf(List<Expression> items) implements Expression {}

    /** {@code {key: value}} */
    record DictOf(List<Map.Entry<Expression, Expression>> entries) implements Expression {}

    /** {@code of.name} */
    record Attribute(Expression of, String name) implements Expression {}

    /** {@code of[index]} */
    record Item(Expression of, Expression index) implements Expression {}

    /** {@code of[from:to:step]} */
    record Slice(
            Expression of,
            @Nullable Expression from,
            @Nullable Expression to,
            @Nullable Expression step)
            implements Expression {}

    /** {@code function(…)} */
    record Call(Expression function, CallArguments given) implements Expression {}

    /** {@code of | name(…)} */
    record Filter(Expression of, String name, CallArguments given) implements Expression {}

    /** {@code of is name(…)} */
    record Test(Expression of, String name, CallArguments given) implements Expression {}

    /** {@code -of}, {@code +of} */
    record Sign(boolean minus, Expression of) implements Expression {}

    /** {@code first + second}, and what else reckons with two values. */
    record Binary(String operator, Expression first, Expression second) implements Expression {}

    /** {@code a ~ b ~ c} */
    record Concat(List<Expression> parts) implements Expression {}

    /** {@code first < second < third}: each value is compared with the next. */
    record Comparison(Expression first, List<ComparisonOperand> others) implements Expression {}

    /** {@code and}, {@code or}: the value that decides. */
    record Logic(boolean and, Expression first, Expression second) implements Expression {}

    /** {@code not of} */
    record Not(Expression of) implements Expression {}

    /** {@code then if test else otherwise} */
    record Conditional(Expression test, Expression then, @Nullable Expression otherwise)
            implements Expression {}

    /** What stands behind a comparison's operator. */
    record ComparisonOperand(String operator, Expression value) {}

    /**
     * What a call gives, as it is written.
     *
     * @param all what stands behind {@code *}
     * @param allNamed what stands behind {@code **}
     */
    record CallArguments(
            List<Expression> positional,
            List<Map.Entry<String, Expression>> named,
            @Nullable Expression all,
            @Nullable Expression allNamed) {
        static final CallArguments NOTHING = new CallArguments(List.of(), List.of(), null, null);
    }
}
