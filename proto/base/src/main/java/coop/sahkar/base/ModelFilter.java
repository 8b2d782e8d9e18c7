package coop.sahkar.base;

import com.google.common.base.CharMatcher;
import com.google.common.base.Splitter;
import java.util.List;
import java.util.Locale;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/**
 * The models that a donor's machine may hold. An entry matches each model whose name contains it,
 * in any case. A {@code *} in it stands for any text, and one with {@code @} is matched with the
 * id.
 *
 * @param allowed empty to allow all
 * @param refused they take precedence
 */
public record ModelFilter(List<String> allowed, List<String> refused) {

    public static final ModelFilter ALL = new ModelFilter(List.of(), List.of());

    private static final int MAX_ENTRIES = 32;
    private static final int MAX_CHARS = 500;
    private static final Pattern ENTRY = Pattern.compile("[a-z0-9._@*-]+");

    private static final Splitter ENTRIES =
            Splitter.on(CharMatcher.anyOf(",;"))
                    .trimResults(CharMatcher.anyOf("\"'“”‘’").or(CharMatcher.whitespace()))
                    .omitEmptyStrings();

    /**
     * Normalizes the entries.
     *
     * @throws IllegalArgumentException if there are too many, or one can match no model
     */
    public ModelFilter {
        allowed = normalize(allowed);
        refused = normalize(refused);
    }

    /**
     * Parses a list as people type it.
     *
     * @param toName turns an entry into a part of a model's name
     * @throws IllegalArgumentException if it is invalid
     */
    public static List<String> parseEntries(String text, UnaryOperator<String> toName) {
        List<String> entries = normalize(ENTRIES.splitToStream(text).map(toName).toList());
        if (entries.isEmpty()) {
            throw new IllegalArgumentException("'%s' names no model".formatted(text.strip()));
        }
        return entries;
    }

    private static List<String> normalize(List<String> entries) {
        if (entries.size() > MAX_ENTRIES || String.join("", entries).length() > MAX_CHARS) {
            throw new IllegalArgumentException(
                    "a list has at most %d models and %d characters; one part of a name can cover several"
                            .formatted(MAX_ENTRIES, MAX_CHARS));
        }
        return entries.stream().map(ModelFilter::normalizeEntry).distinct().toList();
    }

    /** Ollama's {@code qwen3:8b} is published as {@code qwen3-8b}. */
    private static String normalizeEntry(String typed) {
        String entry = ModelNames.stripLatestTag(typed.toLowerCase(Locale.ROOT)).replace(':', '-');
        if (!ENTRY.matcher(entry).matches()) {
            throw new IllegalArgumentException(
                    "'%.40s' is no part of a model's name; use the names that 'sahkar models' lists, separated by commas"
                            .formatted(typed));
        }
        return entry;
    }

    public boolean allowsAll() {
        return allowed.isEmpty() && refused.isEmpty();
    }

    /** True if the machine may hold the model with this id or name. */
    public boolean allows(String model) {
        return (allowed.isEmpty() || anyMatches(allowed, model)) && !refuses(model);
    }

    /** True if the donor has refused the model by name, and not merely left it out. */
    public boolean refuses(String model) {
        return anyMatches(refused, model);
    }

    private static boolean anyMatches(List<String> entries, String model) {
        for (String entry : entries) {
            String text = entry.contains("@") ? model : ModelNames.of(model);
            if (contains(text.toLowerCase(Locale.ROOT), entry)) {
                return true;
            }
        }
        return false;
    }

    /** Unlike a regular expression, this takes linear time for whatever a worker reports. */
    private static boolean contains(String text, String entry) {
        int from = 0;
        for (String part : Splitter.on('*').split(entry)) {
            int at = text.indexOf(part, from);
            if (at < 0) {
                return false;
            }
            from = at + part.length();
        }
        return true;
    }
}
