package coop.sahkar.base;

import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.function.Predicate;

/** The forms in which people and programs name a model. */
public final class ModelNames {
    /** The alias for requests that name no model. */
    public static final String DEFAULT_ALIAS = "default";

    /** The tag that Ollama clients append to an untagged name. */
    private static final String LATEST = ":latest";

    /** The fewest digits of a digest that identify a model. */
    private static final int MIN_DIGEST_CHARS = 8;

    private ModelNames() {}

    public static String withLatestTag(String name) {
        return name + LATEST;
    }

    public static String stripLatestTag(String name) {
        return name.endsWith(LATEST) ? name.substring(0, name.length() - LATEST.length()) : name;
    }

    /** Returns the name part of a model id. */
    public static String of(String modelId) {
        int at = modelId.indexOf('@');
        return at < 0 ? modelId : modelId.substring(0, at);
    }

    /**
     * Returns the models that a text refers to: an id, a name with or without Ollama's tag, a
     * shortened id, or the start of a digest. Case matters only if it tells models apart.
     *
     * @param hasName false for a model whose name refers to another one
     */
    public static <T> List<T> match(
            String text, Collection<T> models, Function<T, String> id, Predicate<T> hasName) {
        String name = stripLatestTag(text.strip());
        String prefix = idPrefix(name);
        boolean longEnough = prefix.length() - prefix.indexOf('@') > MIN_DIGEST_CHARS;
        List<Predicate<String>> forms =
                List.of(
                        name::equals,
                        known -> of(known).equals(name),
                        known -> of(known).equalsIgnoreCase(name),
                        known ->
                                longEnough
                                        && (prefix.contains("@")
                                                ? known.toLowerCase(Locale.ROOT).startsWith(prefix)
                                                : known.startsWith(
                                                        prefix, known.indexOf('@') + 1)));
        for (Predicate<String> form : forms) {
            List<T> found = models.stream().filter(model -> form.test(id.apply(model))).toList();
            if (!found.isEmpty()) {
                return found.stream().anyMatch(hasName)
                        ? found.stream().filter(hasName).toList()
                        : found;
            }
        }
        return List.of();
    }

    /**
     * True if a text refers to a model by its id or digest, rather than by its name or an alias.
     */
    public static boolean isId(String text, String modelId) {
        String prefix = idPrefix(stripLatestTag(text.strip()));
        return prefix.contains("@")
                || (prefix.length() >= MIN_DIGEST_CHARS
                        && modelId.startsWith(prefix, modelId.indexOf('@') + 1));
    }

    private static String idPrefix(String name) {
        return name.replaceFirst("^sha256[:-]", "")
                .replaceFirst("(\u2026|\\.\\.\\.)$", "")
                .toLowerCase(Locale.ROOT);
    }
}
