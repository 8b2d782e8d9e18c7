package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates {@code value.name} and {@code value[index]}. Missing members are undefined. Methods
 * that mutate a list or dict, and Python internals, are not accessible.
 */
final class MemberAccess {
    private static final Set<String> MUTATING_METHODS =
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

    /** Evaluates {@code target.name}: the type's attributes first, then dict entries. */
    Object attribute(Object target, String name) {
        Object builtin = builtin(target, name);
        if (builtin != null) {
            return builtin;
        }
        if (target instanceof Map<?, ?> map && map.get(name) != null) {
            return map.get(name);
        }
        return missing(target, name);
    }

    /** Evaluates {@code target.name}, ignoring dict entries. */
    Object builtinOrUndefined(Object target, String name) {
        Object builtin = builtin(target, name);
        return builtin != null ? builtin : missing(target, name);
    }

    /** Evaluates {@code target[index]}: dict or list entries first, then the type's attributes. */
    Object item(Object target, Object index) {
        if (target instanceof Undefined undefined) {
            throw undefined.failure();
        }
        Object element =
                switch (target) {
                    case Map<?, ?> map -> map.get(Operators.key(index));
                    case List<?> list when index instanceof Long position ->
                            elementAt(list, position);
                    case String text when index instanceof Long position ->
                            character(text, position);
                    case Markup markup when index instanceof Long position ->
                            character(markup.text(), position);
                    default -> null;
                };
        if (element != null) {
            return element;
        }
        Object builtin = Values.isText(index) ? builtin(target, Values.text(index)) : null;
        return builtin != null ? builtin : missing(target, PythonText.str(index));
    }

    private static @Nullable Object elementAt(List<?> list, long index) {
        long position = index < 0 ? index + list.size() : index;
        return position >= 0 && position < list.size() ? list.get((int) position) : null;
    }

    private static @Nullable Object character(String text, long index) {
        int length = Values.length(text);
        long position = index < 0 ? index + length : index;
        if (position < 0 || position >= length) {
            return null;
        }
        int begin = text.offsetByCodePoints(0, (int) position);
        return Character.toString(text.codePointAt(begin));
    }

    private static Undefined missing(Object target, String name) {
        if (target instanceof Undefined undefined) {
            throw undefined.failure();
        }
        return new Undefined("%s has no '%s'".formatted(Values.typeName(target), name));
    }

    private @Nullable Object builtin(Object target, String name) {
        if ((target instanceof List || target instanceof Map) && MUTATING_METHODS.contains(name)) {
            return new Undefined(
                    "'%s' is not allowed because it would modify a %s"
                            .formatted(name, Values.typeName(target)));
        }
        return switch (target) {
            case String text -> StringMethods.find(name, text, budget);
            case Markup text -> StringMethods.find(name, text, budget);
            case Map<?, ?> map -> method(map, name);
            case Attributes attributes -> attributes.attribute(name);
            case List<?> list -> method(list, name);
            case Namespace namespace -> namespace.attributes.get(name);
            default -> null;
        };
    }

    /** A template value that has its own attributes. */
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
                    args -> {
                        Object value = map.get(Operators.key(args.require(0, "key")));
                        return value != null ? value : args.get(1, "default", None.NONE);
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
                    args ->
                            list.stream()
                                    .filter(item -> operators.equal(item, args.require(0, "value")))
                                    .count();
            case "index" ->
                    args -> {
                        for (int i = 0; i < list.size(); i++) {
                            if (operators.equal(list.get(i), args.require(0, "value"))) {
                                return (long) i;
                            }
                        }
                        throw TemplateException.failed("value is not in the list");
                    };
            case "copy" -> list instanceof Tuple ? null : _ -> list;
            default -> null;
        };
    }

    /** Evaluates {@code target[from:to:step]}; null means an omitted bound. */
    Object slice(Object target, @Nullable Object from, @Nullable Object to, @Nullable Object step) {
        boolean isText = Values.isText(target);
        if (!isText && !(target instanceof List)) {
            return missing(target, "slices");
        }
        int stride = step == null || step == None.NONE ? 1 : Values.toInt(step);
        if (stride == 0) {
            throw TemplateException.failed("slice step cannot be zero");
        }
        int size = Values.length(target);
        int begin = bound(from, stride > 0 ? 0 : size - 1, size, stride);
        int end = bound(to, stride > 0 ? size : -1, size, stride);
        if (target instanceof String whole && stride == 1) {
            budget.chargeText(whole.length());
            return begin >= end
                    ? ""
                    : whole.substring(
                            whole.offsetByCodePoints(0, begin), whole.offsetByCodePoints(0, end));
        }
        List<Object> items = Values.items(target);
        budget.steps(items.size());
        List<Object> selected = new ArrayList<>();
        for (long i = begin; stride > 0 ? i < end : i > end; i += stride) {
            selected.add(items.get((int) i));
        }
        if (isText) {
            StringBuilder result = new StringBuilder();
            selected.forEach(character -> result.append((String) character));
            return target instanceof Markup ? new Markup(result.toString()) : result.toString();
        }
        return target instanceof Tuple ? new Tuple(selected) : selected;
    }

    private static int bound(@Nullable Object value, int fallback, int size, int step) {
        if (value == null || value == None.NONE) {
            return fallback;
        }
        int requested = Values.toInt(value);
        int position = requested < 0 ? Math.max(requested + size, -1) : requested;
        return step > 0 ? Math.clamp(position, 0, size) : Math.clamp(position, -1, size - 1);
    }
}
