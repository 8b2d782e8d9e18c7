package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Expression.CallArguments;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A recursive-descent parser for expressions; methods are ordered from lowest to highest
 * precedence.
 */
final class ExpressionParser {
    private static final Set<String> COMPARISONS = Set.of("==", "!=", "<", "<=", ">", ">=");

    /** Keywords that cannot start a test's argument when it has no parentheses. */
    private static final Set<String> ARGUMENT_STOP_WORDS = Set.of("else", "or", "and", "is");

    /** Maximum expression nesting. */
    private static final int MAX_DEPTH = 100;

    private final TokenReader in;
    private int depth;

    ExpressionParser(TokenReader in) {
        this.in = in;
    }

    /** Parses one expression, or several comma-separated ones as a tuple. */
    Expression tuple() {
        return tuple(true);
    }

    /**
     * Like {@link #tuple()}, but does not treat a following {@code if} as a conditional expression.
     */
    Expression tupleBeforeIf() {
        return tuple(false);
    }

    private Expression tuple(boolean conditional) {
        Expression first = conditional ? expression() : or();
        if (!in.current().is(",")) {
            return first;
        }
        List<Expression> items = new ArrayList<>(List.of(first));
        while (in.skip(",")) {
            if (endsTuple()) {
                break;
            }
            items.add(conditional ? expression() : or());
        }
        return new Expression.TupleOf(items);
    }

    private boolean endsTuple() {
        Token current = in.current();
        return current.kind() == Token.Kind.BLOCK_END
                || current.kind() == Token.Kind.PRINT_END
                || current.is(")")
                || current.is("recursive");
    }

    Expression expression() {
        if (++depth > MAX_DEPTH) {
            throw TemplateException.syntax(
                    in.current().line(), "an expression is nested too deeply");
        }
        Expression value = or();
        while (in.skip("if")) {
            Expression test = or();
            Expression otherwise = in.skip("else") ? expression() : null;
            value = new Expression.Conditional(test, value, otherwise);
        }
        depth--;
        return value;
    }

    private Expression or() {
        Expression value = and();
        while (in.skip("or")) {
            value = new Expression.Logic(false, value, and());
        }
        return value;
    }

    private Expression and() {
        Expression value = not();
        while (in.skip("and")) {
            value = new Expression.Logic(true, value, not());
        }
        return value;
    }

    private Expression not() {
        int negations = 0;
        while (in.skip("not")) {
            negations++;
        }
        Expression value = comparison();
        for (; negations > 0; negations--) {
            value = new Expression.Not(value);
        }
        return value;
    }

    private Expression comparison() {
        Expression first = sum();
        List<Expression.ComparisonOperand> others = new ArrayList<>();
        while (true) {
            if (in.current().kind() == Token.Kind.OPERATOR
                    && COMPARISONS.contains(in.current().text())) {
                others.add(new Expression.ComparisonOperand(in.next().text(), sum()));
            } else if (in.skip("in")) {
                others.add(new Expression.ComparisonOperand("in", sum()));
            } else if (in.current().is("not") && in.peek().is("in")) {
                in.next();
                in.next();
                others.add(new Expression.ComparisonOperand("not in", sum()));
            } else {
                return others.isEmpty() ? first : new Expression.Comparison(first, others);
            }
        }
    }

    private Expression sum() {
        Expression value = concat();
        while (in.current().is("+") || in.current().is("-")) {
            value = new Expression.Binary(in.next().text(), value, concat());
        }
        return value;
    }

    private Expression concat() {
        Expression first = product();
        if (!in.current().is("~")) {
            return first;
        }
        List<Expression> parts = new ArrayList<>(List.of(first));
        while (in.skip("~")) {
            parts.add(product());
        }
        return new Expression.Concat(parts);
    }

    private Expression product() {
        Expression value = power();
        while (in.current().is("*")
                || in.current().is("/")
                || in.current().is("//")
                || in.current().is("%")) {
            value = new Expression.Binary(in.next().text(), value, power());
        }
        return value;
    }

    private Expression power() {
        Expression value = unary(true);
        while (in.skip("**")) {
            value = new Expression.Binary("**", value, unary(true));
        }
        return value;
    }

    private Expression unary(boolean allowFilters) {
        Expression value;
        if (in.current().is("-") || in.current().is("+")) {
            if (++depth > MAX_DEPTH) {
                throw TemplateException.syntax(in.current().line(), "too many unary operators");
            }
            boolean minus = in.next().is("-");
            value = new Expression.Sign(minus, unary(false));
            depth--;
        } else {
            value = primary();
        }
        value = postfix(value);
        return allowFilters ? filtersAndTests(value) : value;
    }

    private Expression primary() {
        Token token = in.current();
        return switch (token.kind()) {
            case NAME -> {
                in.next();
                yield switch (token.text()) {
                    case "true", "True" -> new Expression.Constant(true);
                    case "false", "False" -> new Expression.Constant(false);
                    case "none", "None" -> new Expression.Constant(None.NONE);
                    default -> new Expression.Name(token.text());
                };
            }
            case STRING -> {
                StringBuilder text = new StringBuilder();
                while (in.current().kind() == Token.Kind.STRING) {
                    text.append(in.next().text());
                }
                yield new Expression.Constant(text.toString());
            }
            case INTEGER -> new Expression.Constant(integer(in.next()));
            case FLOAT -> new Expression.Constant(Double.parseDouble(in.next().text()));
            case OPERATOR -> bracketed(token);
            default -> throw in.unexpected("a value");
        };
    }

    private static Object integer(Token token) {
        BigInteger number = new BigInteger(token.text());
        return number.bitLength() < Long.SIZE ? (Object) number.longValue() : number;
    }

    private Expression bracketed(Token token) {
        return switch (token.text()) {
            case "(" -> {
                in.next();
                if (in.skip(")")) {
                    yield new Expression.TupleOf(List.of());
                }
                Expression value = tuple();
                in.expect(")");
                yield value;
            }
            case "[" -> {
                in.next();
                List<Expression> items = new ArrayList<>();
                while (!in.skip("]")) {
                    items.add(expression());
                    if (!in.current().is("]")) {
                        in.expect(",");
                    }
                }
                yield new Expression.ListOf(items);
            }
            case "{" -> {
                in.next();
                List<Map.Entry<Expression, Expression>> entries = new ArrayList<>();
                while (!in.skip("}")) {
                    Expression key = expression();
                    in.expect(":");
                    entries.add(Map.entry(key, expression()));
                    if (!in.current().is("}")) {
                        in.expect(",");
                    }
                }
                yield new Expression.DictOf(entries);
            }
            default -> throw in.unexpected("a value");
        };
    }

    /** Parses attribute accesses, subscripts and calls after a value. */
    private Expression postfix(Expression operand) {
        Expression value = operand;
        while (true) {
            if (in.skip(".")) {
                value =
                        in.current().kind() == Token.Kind.INTEGER
                                ? new Expression.Item(
                                        value, new Expression.Constant(integer(in.next())))
                                : new Expression.Attribute(value, in.name());
            } else if (in.skip("[")) {
                value = subscript(value);
            } else if (in.current().is("(")) {
                value = new Expression.Call(value, arguments());
            } else {
                return value;
            }
        }
    }

    private Expression subscript(Expression operand) {
        Expression from = in.current().is(":") ? null : expression();
        if (from != null && in.skip("]")) {
            return new Expression.Item(operand, from);
        }
        if (from != null && in.current().is(",")) {
            List<Expression> indices = new ArrayList<>(List.of(from));
            while (in.skip(",") && !in.current().is("]")) {
                indices.add(expression());
            }
            in.expect("]");
            return new Expression.Item(operand, new Expression.TupleOf(indices));
        }
        in.expect(":");
        Expression to = bound();
        Expression step = in.skip(":") ? bound() : null;
        in.expect("]");
        return new Expression.Slice(operand, from, to, step);
    }

    private @Nullable Expression bound() {
        return in.current().is(":") || in.current().is("]") ? null : expression();
    }

    /** Parses filters, tests and calls after a postfix expression. */
    private Expression filtersAndTests(Expression operand) {
        Expression value = operand;
        while (true) {
            if (in.current().is("|")) {
                value = filters(value);
            } else if (in.skip("is")) {
                value = test(value);
            } else if (in.current().is("(")) {
                value = new Expression.Call(value, arguments());
            } else {
                return value;
            }
        }
    }

    /** Parses a chain of filters. */
    Expression filters(Expression operand) {
        Expression value = operand;
        while (in.skip("|")) {
            value = filter(value);
        }
        return value;
    }

    /** Parses one filter, after its {@code |}. */
    Expression filter(Expression operand) {
        String name = in.name();
        return new Expression.Filter(
                operand, name, in.current().is("(") ? arguments() : CallArguments.EMPTY);
    }

    private Expression test(Expression operand) {
        boolean negated = in.skip("not");
        String name = in.name();
        CallArguments arguments = CallArguments.EMPTY;
        Token current = in.current();
        if (current.is("(")) {
            arguments = arguments();
        } else if (beginsArgument(current)) {
            arguments = new CallArguments(List.of(postfix(primary())), List.of(), null, null);
        }
        Expression test = new Expression.Test(operand, name, arguments);
        return negated ? new Expression.Not(test) : test;
    }

    private static boolean beginsArgument(Token token) {
        return switch (token.kind()) {
            case NAME -> !ARGUMENT_STOP_WORDS.contains(token.text());
            case STRING, INTEGER, FLOAT -> true;
            default -> token.is("[") || token.is("{");
        };
    }

    CallArguments arguments() {
        in.expect("(");
        List<Expression> positional = new ArrayList<>();
        List<Map.Entry<String, Expression>> named = new ArrayList<>();
        Expression varargs = null;
        Expression kwargs = null;
        while (!in.skip(")")) {
            if (in.skip("*")) {
                varargs = expression();
            } else if (in.skip("**")) {
                kwargs = expression();
            } else if (in.current().kind() == Token.Kind.NAME && in.peek().is("=")) {
                String name = in.name();
                in.next();
                named.add(Map.entry(name, expression()));
            } else if (named.isEmpty() && varargs == null && kwargs == null) {
                positional.add(expression());
            } else {
                throw in.unexpected("a named argument");
            }
            if (!in.current().is(")")) {
                in.expect(",");
            }
        }
        return new CallArguments(positional, named, varargs, kwargs);
    }
}
