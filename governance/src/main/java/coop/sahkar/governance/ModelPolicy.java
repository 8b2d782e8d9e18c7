package coop.sahkar.governance;

import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * How requests choose and hold models.
 *
 * @param aliases for each alias, in lower case, the models that it stands for, best first
 * @param minKeepAliveSeconds the shortest keep-alive that a request may ask for
 */
public record ModelPolicy(SortedMap<String, List<String>> aliases, int minKeepAliveSeconds) {
    public static final ModelPolicy DEFAULT = new ModelPolicy(new TreeMap<>(), 0);

    static final int MAX_KEEP_ALIVE_SECONDS = 7 * 24 * 60 * 60;
    private static final int MAX_ALIASES = 32;
    private static final int MAX_MODELS_PER_ALIAS = 8;
    private static final String ALIAS = "[a-z0-9][a-z0-9._-]{0,63}";
    private static final String MODEL = "[A-Za-z0-9][A-Za-z0-9._:@-]{0,199}";

    public ModelPolicy {
        aliases = Collections.unmodifiableSortedMap(new TreeMap<>(aliases));
    }

    /**
     * Returns a copy with an alias set.
     *
     * @param models separated by commas; empty to remove the alias
     * @throws IllegalArgumentException if the alias or its list is invalid
     */
    public ModelPolicy withAlias(String alias, String models) {
        if (!alias.matches(ALIAS)) {
            throw new IllegalArgumentException(
                    "an alias has 1 to 64 lower-case letters, digits, dots, dashes and underscores");
        }
        SortedMap<String, List<String>> next = new TreeMap<>(aliases);
        List<String> names = List.of(models.split(",", -1));
        if (models.isEmpty()) {
            next.remove(alias);
        } else if (names.size() <= MAX_MODELS_PER_ALIAS
                && names.stream().allMatch(name -> name.matches(MODEL))) {
            next.put(alias, names);
        } else {
            throw new IllegalArgumentException(
                    "an alias lists 1 to %s models, such as large-model,small-model"
                            .formatted(MAX_MODELS_PER_ALIAS));
        }
        if (next.size() > MAX_ALIASES) {
            throw new IllegalArgumentException(
                    "a pool has at most %s aliases".formatted(MAX_ALIASES));
        }
        return new ModelPolicy(next, minKeepAliveSeconds);
    }
}
