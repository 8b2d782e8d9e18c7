package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Statement.Target;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Reads a template's statements. */
final class Parser {
    /** Stands for the text within a block that is set or filtered; nobody else can write it. */
    static final String CAPTURED = " captured";

    /** Blocks within blocks. */
    private static final int MAX_DEPTH = 100;

    private static final Set<String> READS_FILES = Set.of("include", "import", "from", "extends");

    private final TokenReader in;
    private final ExpressionParser expressions;
    private int depth;

    private Parser(List<Token> tokens) {
        this.in = new TokenReader(tokens);
        this.expressions = new ExpressionParser(in);
    }

    static List<Statement> parse(String template) {
        Parser parser = new Parser(Lexer.tokens(template));
        List<Statement> body = parser.body(Set.of());
        if (parser.in.now().kind() != Token.Kind.END) {
            throw parser.in.unexpected("a statement");
        }
        return body;
    }

    /** Reads up to a tag that begins with one of these words, and stops before the word. */
    private List<Statement> body(Set<String> ends) {
        if (++depth > MAX_DEPTH) {
            throw TemplateException.syntax(in.now().line(), "blocks are nested too deeply");
        }
        List<Statement> body = new ArrayList<>();
        while (in.now().kind() != Token.Kind.END) {
            Token token = in.next();
            switch (token.kind()) {
                case DATA -> body.add(new Statement.Text(token.text()));
                case PRINT_BEGIN -> {
                    body.add(new Statement.Print(expressions.tuple()));
                    in.expect(Token.Kind.PRINT_END, "'}}'");
                }
                default -> {
                    if (in.now().kind() == Token.Kind.NAME && ends.contains(in.now().text())) {
                        depth--;
                        return body;
                    }
                    body.add(statement());
                    endTag();
                }
            }
        }
        if (!ends.isEmpty()) {
            throw in.unexpected("'" + String.join("' or '", ends.stream().sorted().toList()) + "'");
        }
        depth--;
        return body;
    }

    private void endTag() {
        in.expect(Token.Kind.BLOCK_END, "'%}'");
    }

    /** A body up to the tag that ends it, whose words are passed but for its end. */
    private List<Statement> bodyUntil(String end) {
        in.skip(":");
        endTag();
        List<Statement> body = body(Set.of(end));
        in.next();
        return body;
    }

    private Statement statement() {
        int line = in.now().line();
        String word = in.name();
        return switch (word) {
            case "if" -> branches();
            case "for" -> loop();
            case "set" -> assignment();
            case "macro" -> {
                String name = in.name();
                yield new Statement.DefineMacro(routine(name, "endmacro"));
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
                    throw TemplateException.syntax(line, "texts are not escaped for HTML here");
                }
                yield new Statement.ScopedBlock(List.of(), bodyUntil("endautoescape"));
            }
            case "break" -> new Statement.Break();
            case "continue" -> new Statement.Continue();
            case "print" -> new Statement.Print(expressions.tuple());
            default -> {
                String why =
                        READS_FILES.contains(word)
                                ? "reads files; templates have none"
                                : "is not known";
                throw TemplateException.syntax(line, "the tag '%s' %s", word, why);
            }
        };
    }

    private Statement branches() {
        List<Statement.Branch> branches = new ArrayList<>();
        Set<String> ends = Set.of("elif", "else", "endif");
        while (true) {
            Expression test = expressions.tupleBeforeIf();
            in.skip(":");
            endTag();
            branches.add(new Statement.Branch(test, body(ends)));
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
        List<Statement> otherwise = in.name().equals("else") ? bodyUntil("endfor") : List.of();
        return new Statement.For(target, values, test, recursive, body, otherwise);
    }

    private Statement assignment() {
        Target target = target();
        if (in.skip("=")) {
            return new Statement.Assign(target, expressions.tuple());
        }
        Expression value = expressions.filters(new Expression.Name(CAPTURED));
        return new Statement.AssignBlock(target, value, bodyUntil("endset"));
    }

    /** What is set: a name, a namespace's attribute, or several with commas between them. */
    private Target target() {
        List<Target> targets = new ArrayList<>();
        boolean several = false;
        do {
            if (in.now().is("in") || in.now().is("=")) {
                break; // behind a last comma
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
            several |= in.now().is(",");
        } while (in.skip(","));
        return several ? new Target.Unpack(targets) : targets.getFirst();
    }

    private Statement.MacroDefinition routine(String name, String end) {
        List<Statement.Parameter> parameters = new ArrayList<>();
        if (in.skip("(")) {
            while (!in.skip(")")) {
                String parameter = in.name();
                Expression otherwise = in.skip("=") ? expressions.expression() : null;
                parameters.add(new Statement.Parameter(parameter, otherwise));
                if (!in.now().is(")")) {
                    in.expect(",");
                }
            }
        }
        return new Statement.MacroDefinition(name, parameters, bodyUntil(end));
    }

    private Statement call(int line) {
        // The parameters stand before the call, whose body comes last.
        List<Statement.Parameter> parameters = new ArrayList<>();
        if (in.skip("(")) {
            while (!in.skip(")")) {
                parameters.add(new Statement.Parameter(in.name(), null));
                in.skip(",");
            }
        }
        if (!(expressions.expression() instanceof Expression.Call call)) {
            throw TemplateException.syntax(line, "'call' wants a call");
        }
        List<Statement> body = bodyUntil("endcall");
        return new Statement.CallBlock(
                new Statement.MacroDefinition("caller", parameters, body), call);
    }

    private Statement with() {
        List<Statement.Assign> names = new ArrayList<>();
        while (in.now().kind() == Token.Kind.NAME) {
            Target name = new Target.Name(in.name());
            in.expect("=");
            names.add(new Statement.Assign(name, expressions.expression()));
            in.skip(",");
        }
        return new Statement.ScopedBlock(names, bodyUntil("endwith"));
    }
}
