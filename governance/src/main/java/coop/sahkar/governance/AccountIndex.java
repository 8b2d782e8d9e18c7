package coop.sahkar.governance;

import java.util.Collection;
import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The secondary indexes of an {@link AccountRegistry}, so that a sign-up in an open pool need not
 * read every account and key. Derived from them, and never stored. Immutable.
 *
 * @param accountIds by {@link #skeleton} and name
 * @param keyHashes by key id
 * @param keyHashesByAccount by account id and key hash
 * @param keyHashesByServer by each entry of an active key's {@code served_by} list, and key hash
 */
public record AccountIndex(
        SortedMap<String, String> accountIds,
        SortedMap<String, String> keyHashes,
        SortedMap<String, String> keyHashesByAccount,
        SortedMap<String, String> keyHashesByServer) {

    static final AccountIndex EMPTY =
            new AccountIndex(new TreeMap<>(), new TreeMap<>(), new TreeMap<>(), new TreeMap<>());

    /** Joins the parts of a compound key. No name or id contains it. */
    private static final char SEPARATOR = '\0';

    /** Returns a name without case and separators. Names that differ only in those look alike. */
    public static String fold(String name) {
        return name.toLowerCase(Locale.ROOT).replace(".", "").replace("_", "").replace("-", "");
    }

    /**
     * Returns a {@link #fold folded} name with one spelling for the ASCII characters that look
     * alike. The state machine depends on it, so a change needs a feature level.
     */
    public static String skeleton(String name) {
        return fold(name).replace('0', 'o').replace('1', 'l').replace("m", "rn").replace("w", "vv");
    }

    Optional<String> accountId(String name) {
        return Optional.ofNullable(accountIds.get(skeleton(name) + SEPARATOR + name));
    }

    /** Returns the ids of the accounts whose names have the {@link #skeleton} of this one. */
    public Collection<String> idsResembling(String name) {
        return range(accountIds, skeleton(name));
    }

    /** True if the {@code served_by} list of an active key has this name. */
    public boolean isTrustedByKey(String name) {
        return !range(keyHashesByServer, name).isEmpty();
    }

    Collection<String> keyHashesOf(String accountId) {
        return range(keyHashesByAccount, accountId);
    }

    private static Collection<String> range(SortedMap<String, String> map, String first) {
        return map.subMap(first + SEPARATOR, first + (char) (SEPARATOR + 1)).values();
    }

    AccountIndex replaceAccounts(Collection<Account> removed, Collection<Account> added) {
        return new AccountIndex(
                replace(
                        accountIds,
                        removed,
                        added,
                        account -> Stream.of(skeleton(account.name()) + SEPARATOR + account.name()),
                        Account::id),
                keyHashes,
                keyHashesByAccount,
                keyHashesByServer);
    }

    AccountIndex replaceKeys(Collection<ApiKey> removed, Collection<ApiKey> added) {
        return new AccountIndex(
                accountIds,
                replace(keyHashes, removed, added, key -> Stream.of(key.id()), ApiKey::hash),
                replace(
                        keyHashesByAccount,
                        removed,
                        added,
                        key -> Stream.of(key.accountId() + SEPARATOR + key.hash()),
                        ApiKey::hash),
                replace(
                        keyHashesByServer,
                        removed,
                        added,
                        key ->
                                key.servedBy().stream()
                                        .filter(_ -> key.isActive())
                                        .map(name -> name + SEPARATOR + key.hash()),
                        ApiKey::hash));
    }

    /** Copies the map only if it changes; most changes of an account keep its name. */
    private static <T> SortedMap<String, String> replace(
            SortedMap<String, String> map,
            Collection<T> removed,
            Collection<T> added,
            Function<T, Stream<String>> keys,
            Function<T, String> value) {
        Map<String, String> before = new TreeMap<>();
        Map<String, String> after = new TreeMap<>();
        removed.forEach(
                item -> keys.apply(item).forEach(key -> before.put(key, value.apply(item))));
        added.forEach(item -> keys.apply(item).forEach(key -> after.put(key, value.apply(item))));
        if (before.equals(after)) {
            return map;
        }
        SortedMap<String, String> updated = new TreeMap<>(map);
        before.keySet().forEach(key -> updated.remove(key));
        updated.putAll(after);
        return Collections.unmodifiableSortedMap(updated);
    }
}
