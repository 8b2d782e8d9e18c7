package coop.sahkar.worker.chattemplate;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/** Filters that choose, order or change the elements of something. */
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

    /** Filters that take none for an empty list. */
    private static final Set<String> SKIP_NOTHING =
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

    static boolean known(String name) {
        return NAMES.contains(name);
    }

    Object apply(String name, Object value, Arguments given) {
        if (name.equals("dictsort")) {
            return dictSorted(value, given);
        }
        if (name.equals("reverse") && Values.isText(value)) {
            return new StringBuilder(Values.text(value)).reverse().toString();
        }
        boolean nothing = SKIP_NOTHING.contains(name) && !Values.truth(value);
        List<Object> items = nothing ? List.of() : Values.items(value);
        budget.steps(items.size());
        return switch (name) {
            case "first" -> items.isEmpty() ? empty() : items.getFirst();
            case "last" -> items.isEmpty() ? empty() : items.getLast();
            case "list" -> new ArrayList<>(items);
            case "reverse" -> new ArrayList<>(items.reversed());
            case "map" -> mapped(items, given);
            case "select" -> chosen(items, given, true);
            case "reject" -> chosen(items, given, false);
            case "selectattr" -> chosenByPart(items, given, true);
            case "rejectattr" -> chosenByPart(items, given, false);
            case "sort" -> sorted(items, given);
            case "unique" -> unique(items, given);
            case "groupby" -> grouped(items, given);
            case "batch" -> batches(items, given);
            case "sum" -> sum(items, given);
            default -> extreme(items, given, name.equals("max"));
        };
    }

    private static Undefined empty() {
        return new Undefined("there is no first or last item, since there are none");
    }

    /** An attribute of an element; with dots between names, an attribute of that. */
    Object part(Object item, Object attribute) {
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

    private List<Object> mapped(List<Object> items, Arguments given) {
        Object attribute = given.named().get("attribute");
        List<Object> mapped = new ArrayList<>();
        for (Object item : items) {
            if (attribute != null) {
                Object part = part(item, attribute);
                mapped.add(
                        part instanceof Undefined
                                ? given.named().getOrDefault("default", part)
                                : part);
            } else {
                String filter = Values.text(given.require(0, "filter"));
                mapped.add(filters.apply(filter, item, given.after(1)));
            }
        }
        return mapped;
    }

    private List<Object> chosen(List<Object> items, Arguments given, boolean holding) {
        List<Object> chosen = new ArrayList<>();
        for (Object item : items) {
            if (holds(item, given) == holding) {
                chosen.add(item);
            }
        }
        return chosen;
    }

    private List<Object> chosenByPart(List<Object> items, Arguments given, boolean holding) {
        Object attribute = given.require(0, "attribute");
        List<Object> chosen = new ArrayList<>();
        for (Object item : items) {
            if (holds(part(item, attribute), given.after(1)) == holding) {
                chosen.add(item);
            }
        }
        return chosen;
    }

    private boolean holds(Object value, Arguments test) {
        return test.size() == 0
                ? Values.truth(value)
                : new JinjaTests(operators)
                        .holds(Values.text(test.positional().getFirst()), value, test.after(1));
    }

    /**
     * What elements are compared by: themselves, a part of them, or several with commas between
     * their names; texts without their case, unless the argument before says otherwise.
     */
    private Object key(Object item, Arguments given, int place) {
        boolean asItIs = given.flag(place - 1, "case_sensitive");
        Object attribute = given.get(place, "attribute", None.NONE);
        if (attribute == None.NONE) {
            return folded(item, asItIs);
        }
        if (!Values.isText(attribute) || Values.text(attribute).indexOf(',') < 0) {
            return folded(part(item, attribute), asItIs);
        }
        List<Object> parts = new ArrayList<>();
        for (String each : Values.text(attribute).split(",", -1)) {
            parts.add(folded(part(item, each), asItIs));
        }
        return parts;
    }

    private static Object folded(Object key, boolean asItIs) {
        return !asItIs && Values.isText(key) ? Values.text(key).toLowerCase(Locale.ROOT) : key;
    }

    private List<Object> sorted(List<Object> items, Arguments given) {
        List<Object> sorted = new ArrayList<>(items);
        Comparator<Object> order =
                Comparator.comparing(item -> key(item, given, 2), operators::order);
        sorted.sort(given.flag(0, "reverse") ? order.reversed() : order);
        return sorted;
    }

    private Object dictSorted(Object value, Arguments given) {
        if (!(value instanceof Map<?, ?> map)) {
            throw TemplateException.failed("dictsort is for dicts");
        }
        int by = Values.text(given.get(1, "by", "key")).equals("value") ? 1 : 0;
        List<Tuple> entries = new ArrayList<>();
        map.forEach((key, item) -> entries.add(Tuple.of(key, item)));
        Comparator<Tuple> order =
                Comparator.comparing(
                        entry -> folded(entry.get(by), given.flag(0, "case_sensitive")),
                        operators::order);
        entries.sort(given.flag(2, "reverse") ? order.reversed() : order);
        return new ArrayList<Object>(entries);
    }

    private List<Object> unique(List<Object> items, Arguments given) {
        List<Object> keys = new ArrayList<>();
        List<Object> unique = new ArrayList<>();
        for (Object item : items) {
            Object key = key(item, given, 1);
            budget.steps(keys.size());
            if (!operators.contains(keys, key)) {
                keys.add(key);
                unique.add(item);
            }
        }
        return unique;
    }

    private List<Object> grouped(List<Object> items, Arguments given) {
        Object attribute = given.require(0, "attribute");
        boolean asItIs = given.flag(2, "case_sensitive");
        List<Tuple> keyed = new ArrayList<>();
        for (Object item : items) {
            Object key = part(item, attribute);
            keyed.add(
                    Tuple.of(key instanceof Undefined ? given.get(1, "default", key) : key, item));
        }
        keyed.sort(Comparator.comparing(pair -> folded(pair.getFirst(), asItIs), operators::order));
        List<Object> groups = new ArrayList<>();
        Tuple.Group last = null;
        for (Tuple pair : keyed) {
            Object key = folded(pair.getFirst(), asItIs);
            if (last == null || !operators.equal(folded(last.getFirst(), asItIs), key)) {
                last = new Tuple.Group(pair.getFirst(), new ArrayList<>());
                groups.add(last);
            }
            last.members.add(pair.getLast());
        }
        return groups;
    }

    private static List<Object> batches(List<Object> items, Arguments given) {
        int size = Math.max(1, given.whole(0, "linecount", 1));
        Object filler = given.get(1, "fill_with", None.NONE);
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

    private Object sum(List<Object> items, Arguments given) {
        Object attribute = given.get(0, "attribute", None.NONE);
        Object sum = given.get(1, "start", 0L);
        for (Object item : items) {
            Object part = attribute == None.NONE ? item : part(item, attribute);
            sum = operators.binary("+", sum, part);
        }
        return sum;
    }

    private Object extreme(List<Object> items, Arguments given, boolean most) {
        Comparator<Object> order =
                Comparator.comparing(item -> key(item, given, 1), operators::order);
        Object best = null;
        for (Object item : items) {
            int compared = best == null ? 1 : order.compare(item, best);
            best = best == null || (most ? compared > 0 : compared < 0) ? item : best;
        }
        return best == null ? empty() : best;
    }
}
