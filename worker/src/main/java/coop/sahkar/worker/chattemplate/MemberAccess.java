package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * {@code value.name} and {@code value[index]}. What a value does not have is undefined; what would
 * change a list or a dict, or look behind Python's scenes, cannot be called.
 */
final class MemberAccess {
    private static final Set<String> CHANGES =
            Set.of(
                    "append",
                    "extend",
                    "insert",
                    "remove",
                    "reverse",
                    "sort",
                    "pop",
                    "popitem",
                    "clear",
                    "update",
                    "setdefault");

    private final Operators operators;
    private final RenderBudget budget;

    MemberAccess(Operators operators) {
        this.operators = operators;
        this.budget = operators.budget;
    }

    /** {@code of.name}: first what the type has, then what a dict keeps. */
    Object attribute(Object of, String name) {
        Object own = own(of, name);
        if (own != null) {
            return own;
        }
        if (of instanceof Map<?, ?> map && map.get(name) != null) {
            return map.get(name);
        }
        return missing(of, name);
    }

    /** {@code of.name}, but never what a dict keeps. */
    Object ownOrMissing(Object of, String name) {
        Object own = own(of, name);
        return own != null ? own : missing(of, name);
    }

    /** {@code of[index]}: first what a dict or list keeps, then what the type has. */
    Object item(Object of, Object index) {
        if (of instanceof Undefined undefined) {
            throw undefined.failure();
        }
        Object kept =
                switch (of) {
                    case Map<?, ?> map -> map.get(Operators.key(index));
                    case List<?> list when index instanceof Long at -> at(list, at);
                    case String text when index instanceof Long at -> character(text, at);
                    case Markup markup when index instanceof Long at ->
                            character(markup.text(), at);
                    default -> null;
                };
        if (kept != null) {
            return kept;
        }
        Object own = Values.isText(index) ? own(of, Values.text(index)) : null;
        return own != null ? own : missing(of, PythonText.of(index));
    }

    private static @Nullable Object at(List<?> list, long index) {
        long at = index < 0 ? index + list.size() : index;
        return at >= 0 && at < list.size() ? list.get((int) at) : null;
    }

    private static @Nullable Object character(String text, long index) {
        int length = Values.length(text);
        long at = index < 0 ? index + length : index;
        if (at < 0 || at >= length) {
            return null;
        }
        int begin = text.offsetByCodePoints(0, (int) at);
        return Character.toString(text.codePointAt(begin));
    }

    private static Undefined missing(Object of, String name) {
        if (of instanceof Undefined undefined) {
            throw undefined.failure();
        }
        return new Undefined("%s has no '%s'".formatted(Values.type(of), name));
    }

    private @Nullable Object own(Object of, String name) {
        if ((of instanceof List || of instanceof Map) && CHANGES.contains(name)) {
            return new Undefined("'%s' would change a %s".formatted(name, Values.type(of)));
        }
        return switch (of) {
            case String text -> StringMethods.find(name, text, budget);
            case Markup text -> StringMethods.find(name, text, budget);
            case Map<?, ?> map -> method(map, name);
            case Attributes attributes -> attributes.attribute(name);
            case List<?> list -> method(list, name);
            case Namespace namespace -> namespace.attributes.get(name);
            default -> null;
        };
    }

    /** A value of this package that has attributes of its own. */
    interface Attributes {
        @Nullable Object attribute(String name);
    }

    private @Nullable Function method(Map<?, ?> map, String name) {
        return switch (name) {
            case "items" -> _ -> entries(map);
            case "keys" -> _ -> new ArrayList<Object>(map.keySet());
            case "values" -> _ -> new ArrayList<Object>(map.values());
            case "copy" -> _ -> map;
            case "get" ->
                    given -> {
                        Object value = map.get(Operators.key(given.require(0, "key")));
                        return value != null ? value : given.get(1, "default", None.NONE);
                    };
            default -> null;
        };
    }

    List<Object> entries(Map<?, ?> map) {
        budget.steps(map.size());
        List<Object> entries = new ArrayList<>(map.size());
        map.forEach((key, value) -> entries.add(Tuple.of(key, value)));
        return entries;
    }

    private @Nullable Function method(List<?> list, String name) {
        return switch (name) {
            case "count" ->
                    given ->
                            list.stream()
                                    .filter(item ->
                                            operators.equal(item, given.require(0, "value")))
                                    .count();
            case "index" ->
                    given -> {
                        for (int i = 0; i < list.size(); i++) {
                            if (operators.equal(list.get(i), given.require(0, "value"))) {
                                return (long) i;
                            }
                        }
                        throw TemplateException.failed(
                                "a list does not contain what is looked for");
                    };
            case "copy" -> list instanceof Tuple ? null : _ -> list;
            default -> null;
        };
    }

    /** {@code of[from:to:step]}; null stands for a bound that is not given. */
    Object slice(Object of, @Nullable Object from, @Nullable Object to, @Nullable Object step) {
        boolean text = Values.isText(of);
        if (!text && !(of instanceof List)) {
            return missing(of, "slices");
        }
        int by = step == null || step == None.NONE ? 1 : Values.index(step);
        if (by == 0) {
            throw TemplateException.failed("a slice goes on by 0");
        }
        int size = Values.length(of);
        int begin = bound(from, by > 0 ? 0 : size - 1, size, by);
        int end = bound(to, by > 0 ? size : -1, size, by);
        if (of instanceof String whole && by == 1) {
            budget.text(whole.length());
            return begin >= end
                    ? ""
                    : whole.substring(
                            whole.offsetByCodePoints(0, begin), whole.offsetByCodePoints(0, end));
        }
        List<Object> items = Values.items(of);
        budget.steps(items.size());
        List<Object> taken = new ArrayList<>();
        for (long i = begin; by > 0 ? i < end : i > end; i += by) {
            taken.add(items.get((int) i));
        }
        if (text) {
            StringBuilder all = new StringBuilder();
            taken.forEach(character -> all.append((String) character));
            return of instanceof Markup ? new Markup(all.toString()) : all.toString();
        }
        return of instanceof Tuple ? new Tuple(taken) : taken;
    }

    private static int bound(@Nullable Object given, int otherwise, int size, int step) {
        if (given == null || given == None.NONE) {
            return otherwise;
        }
        int asked = Values.index(given);
        int place = asked < 0 ? Math.max(asked + size, -1) : asked;
        return step > 0 ? Math.clamp(place, 0, size) : Math.clamp(place, -1, size - 1);
    }
}
