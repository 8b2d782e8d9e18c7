package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/** Jinja's filters that select, sort or transform the items of a sequence. */
final class SequenceFilters {
    private static final Set<String> NAMES =
            Set.of(
                    "batch",
                    "dictsort",
                    "first",
                    "groupby",
                    "last",
                    "list",
                    "map",
                    "max",
                    "min",
                    "reject",
                    "rejectattr",
                    "reverse",
                    "select",
                    "selectattr",
                    "sort",
                    "sum",
                    "unique");

    /** Filters that treat a falsy input such as {@code none} as an empty list. */
    private static final Set<String> FALSY_AS_EMPTY =
            Set.of("map", "select", "reject", "selectattr", "rejectattr");

    private final Filters filters;
    private final MemberAccess access;
    private final Operators operators;
    private final RenderBudget budget;

    SequenceFilters(Filters filters, MemberAccess access, Operators operators) {
        this.filters = filters;
        this.access = access;
        this.operators = operators;
        this.budget = operators.budget;
    }

    static boolean exists(String name) {
        return NAMES.contains(name);
    }

    Object apply(String name, Object value, Arguments args) {
        if (name.equals("dictsort")) {
            return dictSort(value, args);
        }
        if (name.equals("reverse") && Values.isText(value)) {
            return new StringBuilder(Values.text(value)).reverse().toString();
        }
        boolean treatAsEmpty = FALSY_AS_EMPTY.contains(name) && !Values.isTruthy(value);
        List<Object> items = treatAsEmpty ? List.of() : Values.items(value);
        budget.steps(items.size());
        return switch (name) {
            case "first" -> items.isEmpty() ? empty() : items.getFirst();
            case "last" -> items.isEmpty() ? empty() : items.getLast();
            case "list" -> new ArrayList<>(items);
            case "reverse" -> new ArrayList<>(items.reversed());
            case "map" -> map(items, args);
            case "select" -> select(items, args, true);
            case "reject" -> select(items, args, false);
            case "selectattr" -> selectByAttribute(items, args, true);
            case "rejectattr" -> selectByAttribute(items, args, false);
            case "sort" -> sort(items, args);
            case "unique" -> unique(items, args);
            case "groupby" -> groupBy(items, args);
            case "batch" -> batches(items, args);
            case "sum" -> sum(items, args);
            default -> minOrMax(items, args, name.equals("max"));
        };
    }

    private static Undefined empty() {
        return new Undefined("no first or last item: the sequence is empty");
    }

    /** Returns an item's attribute; dots separate nested attributes. */
    Object getAttribute(Object item, Object attribute) {
        if (attribute instanceof Long index) {
            return access.item(item, index);
        }
        Object part = item;
        for (String name : Values.text(attribute).split("\\.", -1)) {
            boolean index = !name.isEmpty() && name.chars().allMatch(Character::isDigit);
            part = access.item(part, index ? (Object) Long.parseLong(name) : name);
        }
        return part;
    }

    private List<Object> map(List<Object> items, Arguments args) {
        Object attribute = args.named().get("attribute");
        List<Object> mapped = new ArrayList<>();
        for (Object item : items) {
            if (attribute != null) {
                Object part = getAttribute(item, attribute);
                mapped.add(
                        part instanceof Undefined
                                ? args.named().getOrDefault("default", part)
                                : part);
            } else {
                String filter = Values.text(args.require(0, "filter"));
                mapped.add(filters.apply(filter, item, args.skip(1)));
            }
        }
        return mapped;
    }

    private List<Object> select(List<Object> items, Arguments args, boolean expected) {
        List<Object> selected = new ArrayList<>();
        for (Object item : items) {
            if (passes(item, args) == expected) {
                selected.add(item);
            }
        }
        return selected;
    }

    private List<Object> selectByAttribute(List<Object> items, Arguments args, boolean expected) {
        Object attribute = args.require(0, "attribute");
        List<Object> selected = new ArrayList<>();
        for (Object item : items) {
            if (passes(getAttribute(item, attribute), args.skip(1)) == expected) {
                selected.add(item);
            }
        }
        return selected;
    }

    private boolean passes(Object value, Arguments test) {
        return test.size() == 0
                ? Values.isTruthy(value)
                : new JinjaTests(operators)
                        .test(Values.text(test.positional().getFirst()), value, test.skip(1));
    }

    /**
     * Returns an item's comparison key: the item, one attribute, or several comma-separated
     * attributes. Strings are lowercased unless the preceding {@code case_sensitive} argument is
     * set.
     */
    private Object sortKey(Object item, Arguments args, int argIndex) {
        boolean caseSensitive = args.flag(argIndex - 1, "case_sensitive");
        Object attribute = args.get(argIndex, "attribute", None.NONE);
        if (attribute == None.NONE) {
            return foldCase(item, caseSensitive);
        }
        if (!Values.isText(attribute) || Values.text(attribute).indexOf(',') < 0) {
            return foldCase(getAttribute(item, attribute), caseSensitive);
        }
        List<Object> parts = new ArrayList<>();
        for (String each : Values.text(attribute).split(",", -1)) {
            parts.add(foldCase(getAttribute(item, each), caseSensitive));
        }
        return parts;
    }

    private static Object foldCase(Object key, boolean caseSensitive) {
        return !caseSensitive && Values.isText(key)
                ? Values.text(key).toLowerCase(Locale.ROOT)
                : key;
    }

    private List<Object> sort(List<Object> items, Arguments args) {
        List<Object> sorted = new ArrayList<>(items);
        Comparator<Object> order =
                Comparator.comparing(item -> sortKey(item, args, 2), operators::order);
        sorted.sort(args.flag(0, "reverse") ? order.reversed() : order);
        return sorted;
    }

    private Object dictSort(Object value, Arguments args) {
        if (!(value instanceof Map<?, ?> map)) {
            throw TemplateException.failed("dictsort requires a dict");
        }
        int sortIndex = Values.text(args.get(1, "by", "key")).equals("value") ? 1 : 0;
        List<Tuple> entries = new ArrayList<>();
        map.forEach((key, item) -> entries.add(Tuple.of(key, item)));
        Comparator<Tuple> order =
                Comparator.comparing(
                        entry -> foldCase(entry.get(sortIndex), args.flag(0, "case_sensitive")),
                        operators::order);
        entries.sort(args.flag(2, "reverse") ? order.reversed() : order);
        return new ArrayList<Object>(entries);
    }

    private List<Object> unique(List<Object> items, Arguments args) {
        List<Object> keys = new ArrayList<>();
        List<Object> unique = new ArrayList<>();
        for (Object item : items) {
            Object key = sortKey(item, args, 1);
            budget.steps(keys.size());
            if (!operators.contains(keys, key)) {
                keys.add(key);
                unique.add(item);
            }
        }
        return unique;
    }

    private List<Object> groupBy(List<Object> items, Arguments args) {
        Object attribute = args.require(0, "attribute");
        boolean caseSensitive = args.flag(2, "case_sensitive");
        List<Tuple> keyed = new ArrayList<>();
        for (Object item : items) {
            Object key = getAttribute(item, attribute);
            keyed.add(Tuple.of(key instanceof Undefined ? args.get(1, "default", key) : key, item));
        }
        keyed.sort(
                Comparator.comparing(
                        pair -> foldCase(pair.getFirst(), caseSensitive), operators::order));
        List<Object> groups = new ArrayList<>();
        Tuple.Group last = null;
        for (Tuple pair : keyed) {
            Object key = foldCase(pair.getFirst(), caseSensitive);
            if (last == null || !operators.equal(foldCase(last.getFirst(), caseSensitive), key)) {
                last = new Tuple.Group(pair.getFirst(), new ArrayList<>());
                groups.add(last);
            }
            last.members.add(pair.getLast());
        }
        return groups;
    }

    private static List<Object> batches(List<Object> items, Arguments args) {
        int size = Math.max(1, args.integer(0, "linecount", 1));
        Object filler = args.get(1, "fill_with", None.NONE);
        List<Object> batches = new ArrayList<>();
        for (int begin = 0; begin < items.size(); begin += size) {
            int end = Math.min(items.size(), begin + size);
            List<Object> batch = new ArrayList<>(items.subList(begin, end));
            while (filler != None.NONE && batch.size() < size && size <= 1_000) {
                batch.add(filler);
            }
            batches.add(batch);
        }
        return batches;
    }

    private Object sum(List<Object> items, Arguments args) {
        Object attribute = args.get(0, "attribute", None.NONE);
        Object sum = args.get(1, "start", 0L);
        for (Object item : items) {
            Object part = attribute == None.NONE ? item : getAttribute(item, attribute);
            sum = operators.binary("+", sum, part);
        }
        return sum;
    }

    private Object minOrMax(List<Object> items, Arguments args, boolean max) {
        Comparator<Object> order =
                Comparator.comparing(item -> sortKey(item, args, 1), operators::order);
        Object best = null;
        for (Object item : items) {
            int compared = best == null ? 1 : order.compare(item, best);
            best = best == null || (max ? compared > 0 : compared < 0) ? item : best;
        }
        return best == null ? empty() : best;
    }
}
