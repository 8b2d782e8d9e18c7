package coop.sahkar.worker.chattemplate;

import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * A parsed Jinja2 template that can be rendered any number of times. Also supports the extensions
 * that chat templates use: {@code raise_exception}, {@code strftime_now}, {@code tojson} without
 * HTML escaping, {@code break}, {@code continue} and {@code generation}. It cannot read files or
 * modify its inputs. Thread-safe.
 */
public final class Template {
    /** Maximum size of a {@code range}; the same limit as Jinja2's sandbox. */
    private static final int MAX_RANGE = 100_000;

    private final List<Statement> statements;

    private Template(List<Statement> statements) {
        this.statements = statements;
    }

    /**
     * Parses a template.
     *
     * @throws TemplateException on a syntax error
     */
    public static Template parse(String source) {
        return new Template(Parser.parse(source));
    }

    /**
     * Renders the template.
     *
     * @param variables values may be maps, lists, strings, numbers, booleans or null
     * @param now the time for {@code strftime_now}
     * @param maxCharacters maximum length of the result and of every intermediate string
     * @throws TemplateException if rendering fails
     */
    public String render(Map<String, ?> variables, LocalDateTime now, int maxCharacters) {
        RenderBudget budget = new RenderBudget(maxCharacters);
        Scope globals = new Scope(null);
        globals.set("range", (Function) args -> range(args, budget));
        globals.set("dict", (Function) Template::dict);
        globals.set("namespace", (Function) Template::namespace);
        globals.set("joiner", (Function) Template::joiner);
        globals.set("raise_exception", (Function) Template::raiseException);
        globals.set(
                "strftime_now",
                (Function) args -> Strftime.format(now, Values.text(args.require(0, "format"))));
        Scope scope = new Scope(globals);
        variables.forEach((name, value) -> scope.set(name, Values.fromJava(value)));
        try {
            return new Renderer(budget).render(statements, scope);
        } catch (StackOverflowError e) {
            throw new TemplateException(TemplateException.Kind.ENDLESS, "it is nested too deeply");
        }
    }

    /** Serializes a value like the {@code tojson} filter of chat templates. */
    public static String toJson(Object value, int maxCharacters) {
        return JsonText.of(
                Values.fromJava(value),
                Arguments.NONE,
                new Operators(new RenderBudget(maxCharacters)));
    }

    /**
     * Implements {@code joiner}: a function that returns "" on its first call and the separator
     * afterwards.
     */
    private static Object joiner(Arguments args) {
        Iterator<Object> texts =
                Stream.iterate((Object) "", _ -> args.get(0, "sep", ", ")).iterator();
        return (Function) _ -> texts.next();
    }

    private static Object raiseException(Arguments args) {
        throw new TemplateException(
                TemplateException.Kind.REFUSED, PythonText.str(args.get(0, "message", "")));
    }

    private static Object range(Arguments args, RenderBudget budget) {
        boolean stopOnly = args.size() < 2;
        int from = stopOnly ? 0 : args.integer(0, "start", 0);
        int to = args.integer(stopOnly ? 0 : 1, "stop", 0);
        int step = args.integer(2, "step", 1);
        if (step == 0) {
            throw TemplateException.failed("range step cannot be zero");
        }
        List<Object> numbers = new ArrayList<>();
        for (long i = from; step > 0 ? i < to : i > to; i += step) {
            if (numbers.size() == MAX_RANGE) {
                throw TemplateException.failed("a range has more than %d numbers", MAX_RANGE);
            }
            numbers.add(i);
        }
        budget.steps(numbers.size());
        return numbers;
    }

    private static Map<Object, Object> dict(Arguments args) {
        Map<Object, Object> dict = new LinkedHashMap<>();
        for (Object source : args.positional()) {
            if (source instanceof Map<?, ?> map) {
                dict.putAll(map);
            } else {
                for (Object pair : Values.items(source)) {
                    List<Object> keyAndValue = Values.items(pair);
                    dict.put(Operators.key(keyAndValue.getFirst()), keyAndValue.getLast());
                }
            }
        }
        dict.putAll(args.named());
        return dict;
    }

    private static Object namespace(Arguments args) {
        Namespace namespace = new Namespace();
        dict(args).forEach((name, value) -> namespace.attributes.put(Values.text(name), value));
        return namespace;
    }
}
