package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.proto.ByteSizes;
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
 * One problem found by {@code sahkar doctor}.
 *
 * @param remedy the suggested fix, usually a command
 * @param values the placeholder values by name: amounts as numbers in the unit of the name's
 *     suffix, dates as {@code 2026-03-01}
 */
public record Finding(
        Urgency urgency, FindingType type, String remedy, SortedMap<String, Object> values) {
    private static final Pattern PLACEHOLDER = Pattern.compile("\\{(\\w+)}");

    /** How soon the problem must be fixed. */
    public enum Urgency {
        /** Requests are failing or are about to. */
        NOW,
        /** Requests will fail after one more fault, or within days. */
        SOON,
        /** Causes no failures. */
        LATER;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** Where the problem is visible. */
    enum Scope {
        /** Only on the affected machine or in its logs. */
        MACHINE,
        /** In the pool status, the same for every observer. */
        POOL,
        /** In connections to the pool, which only the command makes. */
        NETWORK
    }

    /** Creates a finding with the default remedy of its type. */
    public static Finding of(Urgency urgency, FindingType type, Map<String, Object> values) {
        return of(urgency, type, type.remedy(), values);
    }

    /** Creates a finding with a specific remedy. */
    static Finding of(
            Urgency urgency, FindingType type, String remedy, Map<String, Object> values) {
        return new Finding(urgency, type, fillTemplate(remedy, values), new TreeMap<>(values));
    }

    /** The description of the problem, without a final period. */
    String message() {
        return fillTemplate(type.message(), values);
    }

    /** The fields for JSON output. */
    public Map<String, Object> fields() {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("urgency", urgency.toString());
        fields.put("where", type.scope().name().toLowerCase(Locale.ROOT));
        fields.put("what", message());
        fields.put("mend", remedy);
        fields.put("code", type.code());
        fields.put("values", values);
        return fields;
    }

    private static String fillTemplate(String template, Map<String, Object> values) {
        return PLACEHOLDER
                .matcher(template)
                .replaceAll(match -> {
                    String name = match.group(1);
                    return Matcher.quoteReplacement(formatValue(name, values.get(name)));
                })
                .replace(" ()", "");
    }

    private static String formatValue(String name, @Nullable Object value) {
        if (value instanceof Number number) {
            long amount = number.longValue();
            if (name.endsWith("_bytes")) {
                return name.equals("missing_bytes")
                        ? ByteSizes.formatRoundedUp(amount)
                        : ByteSizes.format(amount);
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
