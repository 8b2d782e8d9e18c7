package coop.sahkar.governance;

import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The pool's accounts, API keys and rate limits. Immutable.
 *
 * @param access the tiers and their limits
 * @param accounts by id
 * @param keys by hash, including revoked keys
 * @param dayUsage today's token usage
 * @param invitations by hash, including recent ones that no longer work
 * @param index follows from the accounts and the keys
 */
public record AccountRegistry(
        AccessPolicy access,
        SortedMap<String, Account> accounts,
        SortedMap<String, ApiKey> keys,
        DailyUsage dayUsage,
        SortedMap<String, Invitation> invitations,
        Moderation moderation,
        AccountIndex index) {

    public static final AccountRegistry EMPTY =
            new AccountRegistry(
                    AccessPolicy.DEFAULT,
                    new TreeMap<>(),
                    new TreeMap<>(),
                    DailyUsage.NONE,
                    new TreeMap<>(),
                    Moderation.NONE);

    public AccountRegistry {
        accounts = Collections.unmodifiableSortedMap(accounts);
        keys = Collections.unmodifiableSortedMap(keys);
        invitations = Collections.unmodifiableSortedMap(invitations);
    }

    /** Creates a registry, and builds its index. */
    public AccountRegistry(
            AccessPolicy access,
            SortedMap<String, Account> accounts,
            SortedMap<String, ApiKey> keys,
            DailyUsage dayUsage,
            SortedMap<String, Invitation> invitations,
            Moderation moderation) {
        this(
                access,
                accounts,
                keys,
                dayUsage,
                invitations,
                moderation,
                AccountIndex.EMPTY
                        .replaceAccounts(List.of(), accounts.values())
                        .replaceKeys(List.of(), keys.values()));
    }

    public Optional<Account> findByName(String name) {
        return index.accountId(name).map(id -> accounts.get(id));
    }

    /** Finds the account that the ledger or the public record calls by this name. */
    public Optional<Account> findByRecordName(String name) {
        return Optional.ofNullable(accounts.get(name)).or(() -> findByName(name));
    }

    public Optional<ApiKey> findKey(String id) {
        return Optional.ofNullable(index.keyHashes().get(id)).map(hash -> keys.get(hash));
    }

    public Optional<Invitation> findInvitation(String id) {
        return invitations.values().stream().filter(i -> i.id().equals(id)).findFirst();
    }

    /** Whether the account has an active key with this role. */
    public boolean hasActiveKey(String accountId, Role role) {
        return keysOf(accountId).stream().anyMatch(key -> grants(key, role));
    }

    /** Returns the ids of the accounts that have an active key with this role. */
    public SortedSet<String> withActiveKey(Role role) {
        return keys.values().stream()
                .filter(key -> grants(key, role))
                .map(ApiKey::accountId)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** The ids of the accounts that have an active operator key. */
    public SortedSet<String> operators() {
        return withActiveKey(Role.OPERATOR);
    }

    /** Returns an account's name, or the id itself if there is no such account. */
    public String nameOf(String accountId) {
        Account account = accounts.get(accountId);
        return account == null ? accountId : account.name();
    }

    /** Like {@link #nameOf}, for the ledger and the public record. */
    public String recordNameOf(String accountId) {
        Account account = accounts.get(accountId);
        return account == null ? accountId : account.recordName();
    }

    /** Returns the ids of the accounts that have an active member's or operator's key. */
    public SortedSet<String> vouchedFor() {
        SortedSet<String> ids = withActiveKey(Role.MEMBER);
        ids.addAll(operators());
        return ids;
    }

    /** Whether any account has an active operator key. */
    public boolean hasOperator() {
        return keys.values().stream().anyMatch(key -> grants(key, Role.OPERATOR));
    }

    private boolean grants(ApiKey key, Role role) {
        if (!key.isActive() || key.role().orElse(role) != role) {
            return false;
        }
        Account account = accounts.get(key.accountId());
        return account != null && key.roleFor(account) == role;
    }

    /** An account's keys, oldest first. */
    public List<ApiKey> keysOf(String accountId) {
        return present(keys, index.keyHashesOf(accountId).stream()).stream()
                .sorted(Comparator.comparingLong(ApiKey::createdAtMillis).thenComparing(ApiKey::id))
                .toList();
    }

    /** An account's tier, or the anonymous tier for an unknown account. */
    public Tier tierOf(String accountId) {
        Account account = accounts.get(accountId);
        return access.tier(account == null ? AccessPolicy.ANONYMOUS : account.tier());
    }

    /** Returns a copy with another access policy. */
    public AccountRegistry with(AccessPolicy other) {
        return new AccountRegistry(other, accounts, keys, dayUsage, invitations, moderation, index);
    }

    /** Returns a copy with the account added or replaced. */
    public AccountRegistry with(Account account) {
        return withAccounts(List.of(account));
    }

    /** Returns a copy with the accounts added or replaced. */
    public AccountRegistry withAccounts(List<Account> changed) {
        if (changed.isEmpty()) {
            return this;
        }
        SortedMap<String, Account> updated = new TreeMap<>(accounts);
        changed.forEach(account -> updated.put(account.id(), account));
        return new AccountRegistry(
                access,
                updated,
                keys,
                dayUsage,
                invitations,
                moderation,
                index.replaceAccounts(
                        present(accounts, changed.stream().map(Account::id)),
                        present(updated, changed.stream().map(Account::id))));
    }

    /** Returns a copy with the key added or replaced. */
    public AccountRegistry with(ApiKey key) {
        return withKeys(List.of(key));
    }

    /** Returns a copy with the keys added or replaced. */
    public AccountRegistry withKeys(List<ApiKey> changed) {
        SortedMap<String, ApiKey> updated = new TreeMap<>(keys);
        changed.forEach(key -> updated.put(key.hash(), key));
        return new AccountRegistry(
                access,
                accounts,
                updated,
                dayUsage,
                invitations,
                moderation,
                index.replaceKeys(
                        present(keys, changed.stream().map(ApiKey::hash)),
                        present(updated, changed.stream().map(ApiKey::hash))));
    }

    /** Returns a copy with the newer usage merged in, ignoring unknown accounts. */
    public AccountRegistry with(DailyUsage newer) {
        SortedMap<String, Long> known = new TreeMap<>(newer.tokens());
        known.keySet().retainAll(accounts.keySet());
        return new AccountRegistry(
                access,
                accounts,
                keys,
                dayUsage.with(new DailyUsage(newer.day(), known)),
                invitations,
                moderation,
                index);
    }

    /** Returns a copy with the invitation added or replaced. */
    public AccountRegistry with(Invitation invitation) {
        SortedMap<String, Invitation> updated = new TreeMap<>(invitations);
        updated.put(invitation.hash(), invitation);
        return new AccountRegistry(access, accounts, keys, dayUsage, updated, moderation, index);
    }

    /** Returns a copy without the invitation. */
    public AccountRegistry without(Invitation invitation) {
        SortedMap<String, Invitation> updated = new TreeMap<>(invitations);
        updated.remove(invitation.hash());
        return new AccountRegistry(access, accounts, keys, dayUsage, updated, moderation, index);
    }

    /** Returns a copy without the key. */
    public AccountRegistry without(ApiKey key) {
        SortedMap<String, ApiKey> updated = new TreeMap<>(keys);
        updated.remove(key.hash());
        return new AccountRegistry(
                access,
                accounts,
                updated,
                dayUsage,
                invitations,
                moderation,
                index.replaceKeys(present(keys, Stream.of(key.hash())), List.of()));
    }

    /** Returns a copy without these accounts, their keys and their usage. */
    public AccountRegistry withoutAccounts(Set<String> ids) {
        SortedMap<String, Account> otherAccounts = new TreeMap<>(accounts);
        SortedMap<String, ApiKey> otherKeys = new TreeMap<>(keys);
        SortedMap<String, Long> otherTokens = new TreeMap<>(dayUsage.tokens());
        otherAccounts.keySet().removeIf(ids::contains);
        otherTokens.keySet().removeIf(ids::contains);
        List<ApiKey> removed = ids.stream().flatMap(id -> keysOf(id).stream()).toList();
        removed.forEach(key -> otherKeys.remove(key.hash()));
        return new AccountRegistry(
                access,
                otherAccounts,
                otherKeys,
                new DailyUsage(dayUsage.day(), otherTokens),
                invitations,
                moderation,
                index.replaceAccounts(present(accounts, ids.stream()), List.of())
                        .replaceKeys(removed, List.of()));
    }

    /** Returns a copy with other measures against abuse. */
    public AccountRegistry with(Moderation other) {
        return new AccountRegistry(access, accounts, keys, dayUsage, invitations, other, index);
    }

    private static <V> List<V> present(SortedMap<String, V> map, Stream<String> keys) {
        return keys.flatMap(key -> Stream.ofNullable(map.get(key))).toList();
    }
}
