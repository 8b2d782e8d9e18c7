package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.proto.SpokenTime;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * One thing that is wrong.
 *
 * @param mend what mends it, most often a command
 * @param values by their names: amounts as numbers, in the unit that ends the name; days as {@code
 *     2026-03-01}
 */
record Finding(Urgency urgency, FindingType fault, String mend, SortedMap<String, Object> values) {
    /** Where a sentence has a value. */
    private static final Pattern VALUE = Pattern.compile("\\{(\\w+)}");

    /** How soon something has to be done. */
    enum Urgency {
        /** Answers fail, or will any moment. */
        NOW,
        /** One more misfortune, or some days, and answers fail. */
        SOON,
        /** Nothing fails for it. */
        LATER;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** Where it is wrong. */
    enum Scope {
        /** At a machine, as only that machine or its logs can tell. */
        MACHINE,
        /** In the pool, where whoever looks at it sees the same. */
        POOL
    }

    /** A fault that is mended as its kind is. */
    static Finding of(Urgency urgency, FindingType fault, Map<String, Object> values) {
        return of(urgency, fault, fault.mend(), values);
    }

    /** One that this mends. */
    static Finding of(Urgency urgency, FindingType fault, String mend, Map<String, Object> values) {
        return new Finding(urgency, fault, filled(mend, values), new TreeMap<>(values));
    }

    /** What is wrong, in a sentence without a full stop. */
    String what() {
        return filled(fault.what(), values);
    }

    /** As it goes into JSON. */
    Map<String, Object> fields() {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("urgency", urgency.toString());
        fields.put("where", fault.where().name().toLowerCase(Locale.ROOT));
        fields.put("what", what());
        fields.put("mend", mend);
        fields.put("code", fault.code());
        fields.put("values", values);
        return fields;
    }

    private static String filled(String sentence, Map<String, Object> values) {
        return VALUE.matcher(sentence)
                .replaceAll(value -> {
                    String name = value.group(1);
                    return Matcher.quoteReplacement(spoken(name, values.get(name)));
                })
                .replace(" ()", "");
    }

    private static String spoken(String name, @Nullable Object value) {
        if (value instanceof Number number) {
            long amount = number.longValue();
            if (name.endsWith("_bytes")) {
                return HumanFormat.bytes(amount);
            }
            if (name.endsWith("_millis")) {
                return SpokenTime.of(amount);
            }
            if (name.equals("workers")) {
                return amount == 1 ? "1 worker runs" : amount + " workers run";
            }
        }
        return String.valueOf(value);
    }
}
