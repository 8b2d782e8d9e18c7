package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.Role;
import java.util.List;
import java.util.Optional;

/** State transitions for accounts, API keys and tiers. */
final class AccountRules {
    /** From feature level 23, guests do not count. */
    static final int MAX_ACCOUNTS = 10_000;

    /** At the limit, the oldest revoked key is dropped. */
    static final int MAX_KEYS_PER_ACCOUNT = 32;

    static final String ID = "[a-z0-9-]{1,64}";
    static final String HASH = "[0-9a-f]{64}";

    private AccountRules() {}

    static RuleResult putAccount(PoolState state, Account account) {
        AccountRegistry registry = state.accounts();
        if (!account.id().matches(ID)
                || !account.name().matches(Account.NAME_REGEX)
                || account.name().equals(Account.COMMONS)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "an account's name is 1 to 64 letters, digits, dots, dashes, underscores and @,"
                            + " and not commons");
        }
        if (!registry.access().tiers().containsKey(account.tier())) {
            return RuleResult.refuse(
                    state, Reason.NOT_FOUND, unknownTierMessage(account.tier(), registry.access()));
        }
        Optional<Account> sameName = registry.findByName(account.name());
        if (sameName.isPresent() && !sameName.get().id().equals(account.id())) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "another account is called %s already".formatted(account.name()));
        }
        Account existing = registry.accounts().get(account.id());
        if (existing == null && isFull(state)) {
            return RuleResult.refuse(
                    state, Reason.FULL, "the pool has %s accounts".formatted(MAX_ACCOUNTS));
        }
        Account updated =
                existing == null
                        ? account
                        : new Account(
                                account.id(),
                                account.name(),
                                account.role(),
                                account.tier(),
                                existing.createdAtMillis(),
                                existing.signedUp(),
                                existing.suspension(),
                                existing.guest(),
                                existing.profile());
        return RuleResult.accept(StateChange.withAccounts(state, registry.with(updated)));
    }

    static boolean isFull(PoolState state) {
        int guests = state.cluster().managesGuests() ? countGuests(state.accounts()) : 0;
        return state.accounts().accounts().size() - guests >= MAX_ACCOUNTS;
    }

    static int countGuests(AccountRegistry registry) {
        return (int)
                registry.accounts().values().stream()
                        .filter(account -> account.role() == Role.GUEST)
                        .count();
    }

    static RuleResult changeAccount(PoolState state, ChangeAccount change) {
        AccountRegistry registry = state.accounts();
        Optional<Account> existing = registry.findByName(change.name());
        if (existing.isEmpty() && registry.accounts().containsKey(change.id())) {
            return RuleResult.refuse(state, Reason.INVALID, "another account has this id already");
        }
        if (existing.isEmpty()
                && change.name().equals(Actor.HOST)
                && state.cluster().hasMemberRights()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "the record and the key lists use this name for a coordinator's own key; choose another name");
        }
        return putAccount(state, change.applyTo(existing));
    }

    static RuleResult addKey(PoolState state, ApiKey key) {
        return addKey(state, key, MAX_KEYS_PER_ACCOUNT);
    }

    static RuleResult addKey(PoolState state, ApiKey key, int limit) {
        AccountRegistry registry = state.accounts();
        if (!key.id().matches(ID)
                || !key.hash().matches(HASH)
                || key.label().length() > ApiKey.MAX_LABEL_CHARS
                || !key.isActive()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a new key needs an id, a hash and a label of at most %s characters"
                            .formatted(ApiKey.MAX_LABEL_CHARS));
        }
        if (key.issuers().size() > ApiKey.MAX_ISSUERS) {
            return RuleResult.refuse(
                    state,
                    Reason.FULL,
                    "a key descends from the keys of at most %s accounts; create it with a key of your own"
                            .formatted(ApiKey.MAX_ISSUERS));
        }
        if (!registry.accounts().containsKey(key.accountId())) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "there is no such account");
        }
        if (registry.keys().containsKey(key.hash()) || registry.findKey(key.id()).isPresent()) {
            return RuleResult.refuse(state, Reason.INVALID, "there is such a key already");
        }
        List<ApiKey> others = registry.keysOf(key.accountId());
        if (others.size() >= limit) {
            Optional<ApiKey> oldestRevoked =
                    others.stream().filter(other -> !other.isActive()).findFirst();
            if (oldestRevoked.isEmpty()) {
                return RuleResult.refuse(
                        state,
                        Reason.FULL,
                        "the account has %s keys; revoke one first"
                                .formatted(MAX_KEYS_PER_ACCOUNT));
            }
            registry = registry.without(oldestRevoked.get());
        }
        return RuleResult.accept(StateChange.withAccounts(state, registry.with(key)));
    }

    static RuleResult revokeKey(PoolState state, String keyId, long atMillis) {
        Optional<ApiKey> key = state.accounts().findKey(keyId);
        if (key.isEmpty()) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "there is no such key");
        }
        // Revoking is idempotent and keeps the first revocation time.
        return key.get().isActive()
                ? RuleResult.accept(
                        StateChange.withAccounts(
                                state,
                                state.accounts().with(key.get().revoked(Math.max(1, atMillis)))))
                : RuleResult.accept(state);
    }

    static RuleResult setAccess(PoolState state, AccessPolicy access) {
        AccountRegistry registry = state.accounts();
        Optional<Account> orphaned =
                registry.accounts().values().stream()
                        .filter(account -> !access.tiers().containsKey(account.tier()))
                        .findFirst();
        if (orphaned.isPresent()) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "account %s is in tier %s; give it another first"
                            .formatted(orphaned.get().name(), orphaned.get().tier()));
        }
        boolean addsGuestTier =
                state.cluster().managesGuests()
                        && access.tiers().containsKey(AccessPolicy.GUEST)
                        && !registry.access().tiers().containsKey(AccessPolicy.GUEST);
        // Guests who signed up without that tier got the members'.
        List<Account> moved =
                !addsGuestTier
                        ? List.of()
                        : state.guests().stream()
                                .filter(guest -> guest.tier().equals(AccessPolicy.MEMBER))
                                .map(guest -> guest.withTier(AccessPolicy.GUEST))
                                .toList();
        return RuleResult.accept(
                StateChange.withAccounts(state, registry.with(access).withAccounts(moved)));
    }

    static RuleResult recordDayUsage(PoolState state, DailyUsage usage) {
        if (usage.day() < 0 || usage.tokens().values().stream().anyMatch(used -> used < 0)) {
            return RuleResult.refuse(state, Reason.INVALID, "nobody uses less than nothing");
        }
        AccountRegistry registry = state.accounts().with(usage);
        return RuleResult.accept(
                StateChange.withAccounts(
                        state,
                        state.cluster().managesGuests()
                                ? GuestRules.markActive(
                                        registry, usage.tokens().keySet(), usage.day())
                                : registry));
    }

    private static String unknownTierMessage(String tier, AccessPolicy access) {
        String truncated = tier.substring(0, Math.min(tier.length(), 40));
        return "there is no tier '%s'; there are %s"
                .formatted(truncated, String.join(", ", access.tiers().keySet()));
    }
}
