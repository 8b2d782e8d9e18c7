package coop.sahkar.worker.chattemplate;

import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * A template that was read, ready to be rendered any number of times. Besides Jinja2's own it knows
 * what those who train models use: {@code raise_exception}, {@code strftime_now}, {@code tojson}
 * without escapes for HTML, {@code break}, {@code continue} and {@code generation}. It reads no
 * files and cannot change what it is given. Safe for use by many threads.
 */
public final class Template {
    /** Numbers that {@code range} gives; Jinja2's sandbox has the same bound. */
    private static final int MAX_RANGE = 100_000;

    private final List<Statement> statements;

    private Template(List<Statement> statements) {
        this.statements = statements;
    }

    /**
     * Reads a template.
     *
     * @throws TemplateException if it is not written as Jinja2 wants it
     */
    public static Template of(String source) {
        return new Template(Parser.parse(source));
    }

    /**
     * Renders it.
     *
     * @param variables what names stand for: maps, lists, texts, numbers, booleans, or null
     * @param now what {@code strftime_now} tells
     * @param mostCharacters of the result, and of each text on the way
     * @throws TemplateException if that comes to no text
     */
    public String render(Map<String, ?> variables, LocalDateTime now, int mostCharacters) {
        RenderBudget budget = new RenderBudget(mostCharacters);
        Scope globals = new Scope(null);
        globals.set("range", (Function) given -> range(given, budget));
        globals.set("dict", (Function) Template::dict);
        globals.set("namespace", (Function) Template::namespace);
        globals.set("joiner", (Function) Template::joiner);
        globals.set("raise_exception", (Function) Template::refuse);
        globals.set(
                "strftime_now",
                (Function) given -> Strftime.format(now, Values.text(given.require(0, "format"))));
        Scope scope = new Scope(globals);
        variables.forEach((name, value) -> scope.set(name, Values.of(value)));
        try {
            return new Renderer(budget).render(statements, scope);
        } catch (StackOverflowError e) {
            throw new TemplateException(
                    TemplateException.Kind.ENDLESS, "its parts are nested too deeply");
        }
    }

    /** Values as Jinja2's {@code tojson} writes them for chat templates. */
    public static String json(Object value, int mostCharacters) {
        return JsonText.of(
                Values.of(value), Arguments.NONE, new Operators(new RenderBudget(mostCharacters)));
    }

    /** What stands between elements: nothing when it is called first. */
    private static Object joiner(Arguments given) {
        Iterator<Object> texts =
                Stream.iterate((Object) "", _ -> given.get(0, "sep", ", ")).iterator();
        return (Function) _ -> texts.next();
    }

    private static Object refuse(Arguments given) {
        throw new TemplateException(
                TemplateException.Kind.REFUSED, PythonText.of(given.get(0, "message", "")));
    }

    private static Object range(Arguments given, RenderBudget budget) {
        boolean one = given.size() < 2;
        int from = one ? 0 : given.whole(0, "start", 0);
        int to = given.whole(one ? 0 : 1, "stop", 0);
        int step = given.whole(2, "step", 1);
        if (step == 0) {
            throw TemplateException.failed("a range goes on by 0");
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

    private static Map<Object, Object> dict(Arguments given) {
        Map<Object, Object> dict = new LinkedHashMap<>();
        for (Object some : given.positional()) {
            if (some instanceof Map<?, ?> map) {
                dict.putAll(map);
            } else {
                for (Object pair : Values.items(some)) {
                    List<Object> two = Values.items(pair);
                    dict.put(Operators.key(two.getFirst()), two.getLast());
                }
            }
        }
        dict.putAll(given.named());
        return dict;
    }

    private static Object namespace(Arguments given) {
        Namespace namespace = new Namespace();
        dict(given).forEach((name, value) -> namespace.attributes.put(Values.text(name), value));
        return namespace;
    }
}
