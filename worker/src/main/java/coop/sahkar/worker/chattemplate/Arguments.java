package coop.sahkar.worker.chattemplate;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The evaluated arguments of a call.
 *
 * @param positional positional arguments
 * @param named keyword arguments
 */
record Arguments(List<Object> positional, Map<String, Object> named) {
    static final Arguments NONE = new Arguments(List.of(), Map.of());

    int size() {
        return positional.size();
    }

    /** Returns an argument passed by position or by keyword; null if absent. */
    @Nullable Object find(int index, String name) {
        return index < positional.size() ? positional.get(index) : named.get(name);
    }

    Object get(int index, String name, Object fallback) {
        Object value = find(index, name);
        return value == null ? fallback : value;
    }

    Object require(int index, String name) {
        Object value = find(index, name);
        if (value == null) {
            throw TemplateException.failed("the argument '%s' is missing", name);
        }
        return value;
    }

    boolean flag(int index, String name) {
        return Values.isTruthy(get(index, name, false));
    }

    int integer(int index, String name, int fallback) {
        return Values.toInt(get(index, name, (long) fallback));
    }

    /** Returns a string argument; null if it is absent or {@code none}. */
    @Nullable String text(int index, String name) {
        Object value = find(index, name);
        return value == null || value == None.NONE ? null : Values.text(value);
    }

    /** Returns these arguments without the first {@code count} positional ones. */
    Arguments skip(int count) {
        return new Arguments(positional.subList(count, positional.size()), named);
    }

    Arguments with(String name, Object value) {
        Map<String, Object> copy = new LinkedHashMap<>(named);
        copy.put(name, value);
        return new Arguments(positional, copy);
    }

    /** Throws on too many positional arguments or an unknown keyword. */
    void expect(String function, int maxPositional, String... names) {
        if (positional.size() > maxPositional) {
            throw TemplateException.failed(
                    "%s takes %d arguments, not %d", function, maxPositional, positional.size());
        }
        for (String name : named.keySet()) {
            if (!List.of(names).contains(name)) {
                throw TemplateException.failed("%s takes no argument '%s'", function, name);
            }
        }
    }
}
