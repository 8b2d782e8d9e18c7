package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Statement.Target;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Parses a template into statements. */
final class Parser {
    /**
     * Variable that holds the body text of a set or filter block; the space keeps templates from
     * naming it.
     */
    static final String CAPTURED = " captured";

    /** Maximum block nesting. */
    private static final int MAX_DEPTH = 100;

    private static final Set<String> FILE_TAGS = Set.of("include", "import", "from", "extends");

    private final TokenReader in;
    private final ExpressionParser expressions;
    private int depth;

    private Parser(List<Token> tokens) {
        this.in = new TokenReader(tokens);
        this.expressions = new ExpressionParser(in);
    }

    static List<Statement> parse(String template) {
        Parser parser = new Parser(Lexer.tokenize(template));
        List<Statement> body = parser.body(Set.of());
        if (parser.in.current().kind() != Token.Kind.END) {
            throw parser.in.unexpected("a statement");
        }
        return body;
    }

    /**
     * Parses statements up to a tag that starts with one of the keywords, and stops before the
     * keyword.
     */
    private List<Statement> body(Set<String> endKeywords) {
        if (++depth > MAX_DEPTH) {
            throw TemplateException.syntax(in.current().line(), "blocks are nested too deeply");
        }
        List<Statement> body = new ArrayList<>();
        while (in.current().kind() != Token.Kind.END) {
            Token token = in.next();
            switch (token.kind()) {
                case DATA -> body.add(new Statement.Text(token.text()));
                case PRINT_BEGIN -> {
                    body.add(new Statement.Print(expressions.tuple()));
                    in.expect(Token.Kind.PRINT_END, "'}}'");
                }
                default -> {
                    if (in.current().kind() == Token.Kind.NAME
                            && endKeywords.contains(in.current().text())) {
                        depth--;
                        return body;
                    }
                    body.add(statement());
                    endTag();
                }
            }
        }
        if (!endKeywords.isEmpty()) {
            throw in.unexpected(
                    "'" + String.join("' or '", endKeywords.stream().sorted().toList()) + "'");
        }
        depth--;
        return body;
    }

    private void endTag() {
        in.expect(Token.Kind.BLOCK_END, "'%}'");
    }

    /** Parses a body and its end tag, except for that tag's closing delimiter. */
    private List<Statement> bodyUntil(String end) {
        in.skip(":");
        endTag();
        List<Statement> body = body(Set.of(end));
        in.next();
        return body;
    }

    private Statement statement() {
        int line = in.current().line();
        String keyword = in.name();
        return switch (keyword) {
            case "if" -> branches();
            case "for" -> loop();
            case "set" -> assignment();
            case "macro" -> {
                String name = in.name();
                yield new Statement.DefineMacro(macro(name, "endmacro"));
            }
            case "call" -> call(line);
            case "filter" -> {
                Expression value = expressions.filter(new Expression.Name(CAPTURED));
                yield new Statement.FilterBlock(expressions.filters(value), bodyUntil("endfilter"));
            }
            case "with" -> with();
            case "generation" -> new Statement.ScopedBlock(List.of(), bodyUntil("endgeneration"));
            case "block" -> {
                String name = in.name();
                in.skip("scoped");
                Statement block = new Statement.ScopedBlock(List.of(), bodyUntil("endblock"));
                in.skip(name);
                yield block;
            }
            case "autoescape" -> {
                if (!in.skip("false")) {
                    throw TemplateException.syntax(line, "autoescape is not supported");
                }
                yield new Statement.ScopedBlock(List.of(), bodyUntil("endautoescape"));
            }
            case "break" -> new Statement.Break();
            case "continue" -> new Statement.Continue();
            case "print" -> new Statement.Print(expressions.tuple());
            default -> {
                String reason =
                        FILE_TAGS.contains(keyword)
                                ? "is not supported: templates cannot read files"
                                : "is unknown";
                throw TemplateException.syntax(line, "the tag '%s' %s", keyword, reason);
            }
        };
    }

    private Statement branches() {
        List<Statement.Branch> branches = new ArrayList<>();
        Set<String> endKeywords = Set.of("elif", "else", "endif");
        while (true) {
            Expression test = expressions.tupleBeforeIf();
            in.skip(":");
            endTag();
            branches.add(new Statement.Branch(test, body(endKeywords)));
            String end = in.name();
            if (end.equals("else")) {
                branches.add(new Statement.Branch(null, bodyUntil("endif")));
            }
            if (!end.equals("elif")) {
                return new Statement.If(branches);
            }
        }
    }

    private Statement loop() {
        Target target = target();
        in.expect("in");
        Expression values = expressions.tupleBeforeIf();
        Expression test = in.skip("if") ? expressions.expression() : null;
        boolean recursive = in.skip("recursive");
        in.skip(":");
        endTag();
        List<Statement> body = body(Set.of("endfor", "else"));
        List<Statement> elseBody = in.name().equals("else") ? bodyUntil("endfor") : List.of();
        return new Statement.For(target, values, test, recursive, body, elseBody);
    }

    private Statement assignment() {
        Target target = target();
        if (in.skip("=")) {
            return new Statement.Assign(target, expressions.tuple());
        }
        Expression value = expressions.filters(new Expression.Name(CAPTURED));
        return new Statement.AssignBlock(target, value, bodyUntil("endset"));
    }

    /** Parses an assignment target: a name, a namespace attribute, or a comma-separated tuple. */
    private Target target() {
        List<Target> targets = new ArrayList<>();
        boolean isTuple = false;
        do {
            if (in.current().is("in") || in.current().is("=")) {
                break; // trailing comma
            }
            if (in.skip("(")) {
                targets.add(target());
                in.expect(")");
            } else {
                String name = in.name();
                targets.add(
                        in.skip(".")
                                ? new Target.Attribute(name, in.name())
                                : new Target.Name(name));
            }
            isTuple |= in.current().is(",");
        } while (in.skip(","));
        return isTuple ? new Target.Unpack(targets) : targets.getFirst();
    }

    private Statement.MacroDefinition macro(String name, String end) {
        List<Statement.Parameter> parameters = new ArrayList<>();
        if (in.skip("(")) {
            while (!in.skip(")")) {
                String parameter = in.name();
                Expression defaultValue = in.skip("=") ? expressions.expression() : null;
                parameters.add(new Statement.Parameter(parameter, defaultValue));
                if (!in.current().is(")")) {
                    in.expect(",");
                }
            }
        }
        return new Statement.MacroDefinition(name, parameters, bodyUntil(end));
    }

    private Statement call(int line) {
        // The parameters come before the call expression, and the body after it.
        List<Statement.Parameter> parameters = new ArrayList<>();
        if (in.skip("(")) {
            while (!in.skip(")")) {
                parameters.add(new Statement.Parameter(in.name(), null));
                in.skip(",");
            }
        }
        if (!(expressions.expression() instanceof Expression.Call call)) {
            throw TemplateException.syntax(line, "'call' must be followed by a call expression");
        }
        List<Statement> body = bodyUntil("endcall");
        return new Statement.CallBlock(
                new Statement.MacroDefinition("caller", parameters, body), call);
    }

    private Statement with() {
        List<Statement.Assign> names = new ArrayList<>();
        while (in.current().kind() == Token.Kind.NAME) {
            Target name = new Target.Name(in.name());
            in.expect("=");
            names.add(new Statement.Assign(name, expressions.expression()));
            in.skip(",");
        }
        return new Statement.ScopedBlock(names, bodyUntil("endwith"));
    }
}
