package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Expression.CallArguments;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Reads expressions; what binds tighter stands further down. */
final class ExpressionParser {
    private static final Set<String> COMPARISONS = Set.of("==", "!=", "<", "<=", ">", ">=");

    /** What a test's argument does not begin with, if it has no parentheses. */
    private static final Set<String> NO_ARGUMENT = Set.of("else", "or", "and", "is");

    /** Parentheses within parentheses, and so on. */
    private static final int MAX_DEPTH = 100;

    private final TokenReader in;
    private int depth;

    ExpressionParser(TokenReader in) {
        this.in = in;
    }

    /** One value, or several with commas between them, which are a tuple. */
    Expression tuple() {
        return tuple(true);
    }

    /** The same where an {@code if} behind it means something else. */
    Expression tupleBeforeIf() {
        return tuple(false);
    }

    private Expression tuple(boolean conditional) {
        Expression first = conditional ? expression() : or();
        if (!in.now().is(",")) {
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
        Token now = in.now();
        return now.kind() == Token.Kind.BLOCK_END
                || now.kind() == Token.Kind.PRINT_END
                || now.is(")")
                || now.is("recursive");
    }

    Expression expression() {
        if (++depth > MAX_DEPTH) {
            throw TemplateException.syntax(in.now().line(), "an expression is nested too deeply");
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
        int times = 0;
        while (in.skip("not")) {
            times++;
        }
        Expression value = comparison();
        for (; times > 0; times--) {
            value = new Expression.Not(value);
        }
        return value;
    }

    private Expression comparison() {
        Expression first = sum();
        List<Expression.ComparisonOperand> others = new ArrayList<>();
        while (true) {
            if (in.now().kind() == Token.Kind.OPERATOR && COMPARISONS.contains(in.now().text())) {
                others.add(new Expression.ComparisonOperand(in.next().text(), sum()));
            } else if (in.skip("in")) {
                others.add(new Expression.ComparisonOperand("in", sum()));
            } else if (in.now().is("not") && in.following().is("in")) {
                in.next();
                in.next();
                others.add(new Expression.ComparisonOperand("not in", sum()));
            } else {
                return others.isEmpty() ? first : new Expression.Comparison(first, others);
            }
        }
    }

    private Expression sum() {
        Expression value = joined();
        while (in.now().is("+") || in.now().is("-")) {
            value = new Expression.Binary(in.next().text(), value, joined());
        }
        return value;
    }

    private Expression joined() {
        Expression first = product();
        if (!in.now().is("~")) {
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
        while (in.now().is("*") || in.now().is("/") || in.now().is("//") || in.now().is("%")) {
            value = new Expression.Binary(in.next().text(), value, power());
        }
        return value;
    }

    private Expression power() {
        Expression value = signed(true);
        while (in.skip("**")) {
            value = new Expression.Binary("**", value, signed(true));
        }
        return value;
    }

    private Expression signed(boolean filtered) {
        Expression value;
        if (in.now().is("-") || in.now().is("+")) {
            if (++depth > MAX_DEPTH) {
                throw TemplateException.syntax(in.now().line(), "too many signs");
            }
            boolean minus = in.next().is("-");
            value = new Expression.Sign(minus, signed(false));
            depth--;
        } else {
            value = primary();
        }
        value = parts(value);
        return filtered ? filtered(value) : value;
    }

    private Expression primary() {
        Token token = in.now();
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
                while (in.now().kind() == Token.Kind.STRING) {
                    text.append(in.next().text());
                }
                yield new Expression.Constant(text.toString());
            }
            case INTEGER -> new Expression.Constant(whole(in.next()));
            case FLOAT -> new Expression.Constant(Double.parseDouble(in.next().text()));
            case OPERATOR -> bracketed(token);
            default -> throw in.unexpected("a value");
        };
    }

    private static Object whole(Token token) {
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
                    if (!in.now().is("]")) {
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
                    if (!in.now().is("}")) {
                        in.expect(",");
                    }
                }
                yield new Expression.DictOf(entries);
            }
            default -> throw in.unexpected("a value");
        };
    }

    /** Attributes, items and calls behind a value. */
    private Expression parts(Expression of) {
        Expression value = of;
        while (true) {
            if (in.skip(".")) {
                value =
                        in.now().kind() == Token.Kind.INTEGER
                                ? new Expression.Item(
                                        value, new Expression.Constant(whole(in.next())))
                                : new Expression.Attribute(value, in.name());
            } else if (in.skip("[")) {
                value = subscript(value);
            } else if (in.now().is("(")) {
                value = new Expression.Call(value, given());
            } else {
                return value;
            }
        }
    }

    private Expression subscript(Expression of) {
        Expression from = in.now().is(":") ? null : expression();
        if (from != null && in.skip("]")) {
            return new Expression.Item(of, from);
        }
        if (from != null && in.now().is(",")) {
            List<Expression> several = new ArrayList<>(List.of(from));
            while (in.skip(",") && !in.now().is("]")) {
                several.add(expression());
            }
            in.expect("]");
            return new Expression.Item(of, new Expression.TupleOf(several));
        }
        in.expect(":");
        Expression to = bound();
        Expression step = in.skip(":") ? bound() : null;
        in.expect("]");
        return new Expression.Slice(of, from, to, step);
    }

    private @Nullable Expression bound() {
        return in.now().is(":") || in.now().is("]") ? null : expression();
    }

    /** Filters, tests and calls behind a value with all of its parts. */
    private Expression filtered(Expression of) {
        Expression value = of;
        while (true) {
            if (in.now().is("|")) {
                value = filters(value);
            } else if (in.skip("is")) {
                value = check(value);
            } else if (in.now().is("(")) {
                value = new Expression.Call(value, given());
            } else {
                return value;
            }
        }
    }

    /** One filter after the other. */
    Expression filters(Expression of) {
        Expression value = of;
        while (in.skip("|")) {
            value = filter(value);
        }
        return value;
    }

    /** A filter, behind its stroke. */
    Expression filter(Expression of) {
        String name = in.name();
        return new Expression.Filter(of, name, in.now().is("(") ? given() : CallArguments.NOTHING);
    }

    private Expression check(Expression of) {
        boolean negated = in.skip("not");
        String name = in.name();
        CallArguments given = CallArguments.NOTHING;
        Token now = in.now();
        if (now.is("(")) {
            given = given();
        } else if (beginsArgument(now)) {
            given = new CallArguments(List.of(parts(primary())), List.of(), null, null);
        }
        Expression check = new Expression.Test(of, name, given);
        return negated ? new Expression.Not(check) : check;
    }

    private static boolean beginsArgument(Token token) {
        return switch (token.kind()) {
            case NAME -> !NO_ARGUMENT.contains(token.text());
            case STRING, INTEGER, FLOAT -> true;
            default -> token.is("[") || token.is("{");
        };
    }

    CallArguments given() {
        in.expect("(");
        List<Expression> positional = new ArrayList<>();
        List<Map.Entry<String, Expression>> named = new ArrayList<>();
        Expression all = null;
        Expression allNamed = null;
        while (!in.skip(")")) {
            if (in.skip("*")) {
                all = expression();
            } else if (in.skip("**")) {
                allNamed = expression();
            } else if (in.now().kind() == Token.Kind.NAME && in.following().is("=")) {
                String name = in.name();
                in.next();
                named.add(Map.entry(name, expression()));
            } else if (named.isEmpty() && all == null && allNamed == null) {
                positional.add(expression());
            } else {
                throw in.unexpected("a named argument");
            }
            if (!in.now().is(")")) {
                in.expect(",");
            }
        }
        return new CallArguments(positional, named, all, allNamed);
    }
}
