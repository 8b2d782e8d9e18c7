package coop.sahkar.worker.chattemplate;

import coop.sahkar.worker.chattemplate.Statement.Target;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import org.jspecify.annotations.Nullable;

/** Carries out a template's statements, once. */
final class Renderer {
    private final Operators operators;
    private final RenderBudget budget;
    private final Evaluator evaluator;
    private StringBuilder out = new StringBuilder();

    Renderer(RenderBudget budget) {
        this.operators = new Operators(budget);
        this.budget = budget;
        this.evaluator = new Evaluator(operators);
    }

    /** What a statement does to the loop that it stands in. */
    private enum Flow {
        ON,
        BREAK,
        CONTINUE
    }

    String render(List<Statement> template, Scope scope) {
        run(template, scope);
        return out.toString();
    }

    private Flow run(List<Statement> body, Scope scope) {
        for (Statement statement : body) {
            Flow flow = run(statement, scope);
            if (flow != Flow.ON) {
                return flow;
            }
        }
        return Flow.ON;
    }

    private Flow run(Statement statement, Scope scope) {
        budget.step();
        switch (statement) {
            case Statement.Text text -> write(text.text());
            case Statement.Print print ->
                    write(PythonText.of(evaluator.value(print.value(), scope)));
            case Statement.If choice -> {
                return choose(choice, scope);
            }
            case Statement.For loop -> loop(loop, evaluator.value(loop.values(), scope), scope, 0);
            case Statement.Assign assign ->
                    set(assign.target(), evaluator.value(assign.value(), scope), scope);
            case Statement.AssignBlock assign -> {
                Scope inner = captured(assign.body(), scope);
                set(assign.target(), evaluator.value(assign.value(), inner), scope);
            }
            case Statement.FilterBlock print -> {
                Scope inner = captured(print.body(), scope);
                write(PythonText.of(evaluator.value(print.value(), inner)));
            }
            case Statement.DefineMacro define ->
                    scope.set(define.macro().name(), routine(define.macro(), scope));
            case Statement.CallBlock with -> {
                Object function = evaluator.value(with.call().function(), scope);
                Arguments given = evaluator.arguments(with.call().given(), scope);
                Function caller = routine(with.caller(), scope);
                write(PythonText.of(Evaluator.call(function, given.with("caller", caller))));
            }
            case Statement.ScopedBlock within -> {
                Scope inner = new Scope(scope);
                for (Statement.Assign name : within.names()) {
                    set(name.target(), evaluator.value(name.value(), scope), inner);
                }
                return run(within.body(), inner);
            }
            case Statement.Break _ -> {
                return Flow.BREAK;
            }
            case Statement.Continue _ -> {
                return Flow.CONTINUE;
            }
        }
        return Flow.ON;
    }

    private void write(String text) {
        budget.text((long) out.length() + text.length());
        out.append(text);
    }

    private Flow choose(Statement.If choice, Scope scope) {
        for (Statement.Branch branch : choice.branches()) {
            if (branch.test() == null || Values.truth(evaluator.value(branch.test(), scope))) {
                return run(branch.body(), scope);
            }
        }
        return Flow.ON;
    }

    private void loop(Statement.For loop, Object values, Scope scope, int depth) {
        List<Object> items = Values.items(values);
        Iterator<Object> passing =
                loop.test() == null ? items.iterator() : passing(loop, loop.test(), items, scope);
        Function again =
                !loop.recursive()
                        ? null
                        : given ->
                                text(() ->
                                        loop(loop, given.require(0, "iterable"), scope, depth + 1));
        int length = loop.test() == null ? items.size() : -1;
        LoopContext state = new LoopContext(operators, passing, length, depth, again);
        boolean any = false;
        for (Object item = state.next(); item != null; item = state.next()) {
            any = true;
            budget.step();
            Scope inner = new Scope(scope);
            inner.set("loop", state);
            set(loop.target(), item, inner);
            if (run(loop.body(), inner) == Flow.BREAK) {
                break;
            }
        }
        if (!any) {
            run(loop.otherwise(), new Scope(scope));
        }
    }

    /** Elements that pass the loop's test, which is made only when it is their turn. */
    private Iterator<Object> passing(
            Statement.For loop, Expression test, List<Object> items, Scope scope) {
        return new Iterator<>() {
            private int at;
            private @Nullable Object found;

            @Override
            public boolean hasNext() {
                while (found == null && at < items.size()) {
                    budget.step();
                    Object item = items.get(at++);
                    Scope inner = new Scope(scope);
                    set(loop.target(), item, inner);
                    found = Values.truth(evaluator.value(test, inner)) ? item : null;
                }
                return found != null;
            }

            @Override
            public Object next() {
                Object next = hasNext() ? found : null;
                found = null;
                if (next == null) {
                    throw new NoSuchElementException();
                }
                return next;
            }
        };
    }

    private void set(Target target, Object value, Scope scope) {
        switch (target) {
            case Target.Name name -> scope.set(name.name(), value);
            case Target.Attribute part -> {
                if (!(scope.get(part.namespace()) instanceof Namespace namespace)) {
                    throw TemplateException.failed(
                            "'%s' is no namespace, so nothing in it can be set", part.namespace());
                }
                namespace.attributes.put(part.name(), value);
            }
            case Target.Unpack several -> {
                List<Object> values = Values.items(value);
                if (values.size() != several.targets().size()) {
                    throw TemplateException.failed(
                            "%d values cannot be set to %d names",
                            values.size(), several.targets().size());
                }
                for (int i = 0; i < values.size(); i++) {
                    set(several.targets().get(i), values.get(i), scope);
                }
            }
        }
    }

    private Scope captured(List<Statement> body, Scope scope) {
        Scope inner = new Scope(scope);
        inner.set(Parser.CAPTURED, text(() -> run(body, inner)));
        return inner;
    }

    /** What is written meanwhile, which goes nowhere else. */
    private String text(Runnable writing) {
        StringBuilder outer = out;
        out = new StringBuilder();
        budget.enter();
        try {
            writing.run();
            return out.toString();
        } finally {
            budget.leave();
            out = outer;
        }
    }

    private Function routine(Statement.MacroDefinition routine, Scope scope) {
        return new Macro(
                routine,
                given -> {
                    Scope inner = new Scope(scope);
                    bind(routine, given, inner);
                    return text(() -> run(routine.body(), inner));
                });
    }

    private void bind(Statement.MacroDefinition routine, Arguments given, Scope scope) {
        List<Statement.Parameter> parameters = routine.parameters();
        Map<String, Object> named = new LinkedHashMap<>(given.named());
        Object caller = named.remove("caller");
        scope.set("caller", caller != null ? caller : Undefined.name("caller"));
        for (int i = 0; i < parameters.size(); i++) {
            Statement.Parameter parameter = parameters.get(i);
            Object value = given.find(i, parameter.name());
            named.remove(parameter.name());
            if (value == null) {
                value =
                        parameter.otherwise() == null
                                ? Undefined.name(parameter.name())
                                : evaluator.value(parameter.otherwise(), scope);
            }
            scope.set(parameter.name(), value);
        }
        int most = Math.min(parameters.size(), given.size());
        scope.set("varargs", new Tuple(new ArrayList<>(given.after(most).positional())));
        scope.set("kwargs", new LinkedHashMap<Object, Object>(named));
    }

    /** A macro, with what templates may ask of it. */
    private record Macro(Statement.MacroDefinition routine, Function body)
            implements Function, MemberAccess.Attributes {
        @Override
        public Object call(Arguments arguments) {
            return body.call(arguments);
        }

        @Override
        public @Nullable Object attribute(String name) {
            return switch (name) {
                case "name" -> routine.name();
                case "arguments" ->
                        new Tuple(
                                new ArrayList<>(
                                        routine.parameters().stream()
                                                .map(Statement.Parameter::name)
                                                .toList()));
                default -> null;
            };
        }

        @Override
        public String toString() {
            return "<Macro '" + routine.name() + "'>";
        }
    }
}
