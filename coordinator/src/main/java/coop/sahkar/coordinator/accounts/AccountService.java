package coop.sahkar.coordinator.accounts;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.record.SegmentSource;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/**
 * Executes administrative requests: creating and revoking API keys, and changing the policy. Blocks
 * on the replicated log, so never call it from an event loop.
 *
 * <p>Methods throw {@link RefusedException} for forbidden or invalid requests, and {@link
 * coop.sahkar.coordinator.state.command.LogUnavailableException} while the log cannot be written.
 */
public final class AccountService extends AdminServiceBase {
    /** Anyone can become a guest, and each key is an entry in the replicated log. */
    public static final int MAX_GUEST_KEYS_PER_HOUR = 10;

    private final AssemblyService assembly;
    private final MemberService members;
    private final ModerationService moderation;
    private final ModelSettingsService models;
    private final AttemptLimiter guestKeys;

    /** The reason for a refusal. */
    public enum Reason {
        /** The caller lacks permission. */
        FORBIDDEN,
        /** The request is invalid. */
        INVALID,
        /** A conflict: the state differs from what the request expected. */
        CONFLICT
    }

    /** Thrown when a request is refused. */
    public static final class RefusedException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final Reason reason;

        RefusedException(Reason reason, String message) {
            super(message);
            this.reason = reason;
        }

        public Reason reason() {
            return reason;
        }
    }

    /**
     * An API key's metadata and its account.
     *
     * @param createdBy the name of {@link ApiKey#createdBy}; empty if the pool does not know it
     */
    public record KeyListing(ApiKey key, Account account, String createdBy) {}

    /**
     * A newly created API key.
     *
     * @param secret the key itself, which is not stored
     * @param listing its stored metadata
     */
    public record CreatedKey(String secret, KeyListing listing) {
        @Override
        public String toString() {
            return "a key of " + listing.account().name();
        }
    }

    public AccountService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
        this.members = new MemberService(log, random, unixMillis);
        this.assembly = new AssemblyService(members);
        this.models = new ModelSettingsService(log, random, unixMillis);
        this.moderation = new ModerationService(log, random, unixMillis);
        this.guestKeys =
                new AttemptLimiter(
                        MAX_GUEST_KEYS_PER_HOUR,
                        Duration.ofHours(1),
                        "new API keys for this account",
                        unixMillis);
    }

    /** Returns the service for signing keys and signed statements. */
    public MemberService members() {
        return members;
    }

    /** Returns the service for the notice, the lockdown, address blocks and reports. */
    public ModerationService moderation() {
        return moderation;
    }

    /** Returns the service for withdrawing models and changing their settings. */
    public ModelSettingsService models() {
        return models;
    }

    /** Returns the service for member votes and worker exclusion. */
    public AssemblyService assembly() {
        return assembly;
    }

    /**
     * Creates an API key.
     *
     * @param name the account, which is created if absent; empty for the caller's own
     * @param role the key's role; empty for the account's role or, if the caller is not an
     *     operator, the caller's role
     * @param tier the account's new tier; empty to leave it unchanged
     * @param servedBy the accounts whose workers may serve the key. A further key of the caller's
     *     own account inherits the caller's list, which this can only narrow
     */
    public CreatedKey createKey(
            Caller caller,
            String name,
            String role,
            String tier,
            String label,
            Optional<List<String>> servedBy) {
        boolean isOwn = name.isEmpty() || name.equals(caller.name());
        if (!caller.isOperator() && !(isOwn && role.isEmpty() && tier.isEmpty())) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator creates keys for others, or changes roles and tiers; %s."
                            .formatted(caller.describe()));
        }
        if (label.length() > ApiKey.MAX_LABEL_CHARS || !label.matches("\\P{Cntrl}*")) {
            throw new RefusedException(
                    Reason.INVALID,
                    "A label is at most %d characters.".formatted(ApiKey.MAX_LABEL_CHARS));
        }
        List<String> inherited =
                isOwn ? caller.key().map(ApiKey::servedBy).orElse(List.of()) : List.of();
        List<String> owners =
                servedBy.map(names -> ServedBy.forKey(log.latest(), caller, inherited, names))
                        .orElse(inherited);
        if (caller.role() == Role.GUEST) {
            guestKeys.acquire(caller.account());
        }
        Optional<Role> requestedRole =
                role.isEmpty() ? Optional.empty() : Optional.of(parseRole(role));
        boolean existed = isOwn || hasHolder(name);
        String secret = ApiKeyFormat.generate(random);
        String keyId = "key-" + randomId();
        Function<Account, ApiKey> keyFor =
                account ->
                        new ApiKey(
                                keyId,
                                ApiKeyFormat.hash(secret),
                                account.id(),
                                label,
                                unixMillis.getAsLong(),
                                0,
                                requestedRole.or(() ->
                                        Optional.of(
                                                caller.isOperator()
                                                        ? account.role()
                                                        : caller.role())),
                                existed ? issuer(caller, account) : "",
                                owners,
                                issuers(caller, account));
        Account account = ensureAccount(caller, name, requestedRole, tier, keyFor);
        ApiKey key = keyFor.apply(account);
        act(caller, new AddKey(key));
        return new CreatedKey(secret, listing(key, account));
    }

    private KeyListing listing(ApiKey key, Account account) {
        boolean unknown = key.createdBy().equals(ApiKey.UNKNOWN_ISSUER);
        return new KeyListing(key, account, unknown ? "" : nameOf(key.createdBy()));
    }

    /** Returns the value of {@link ApiKey#issuers} for a new key. */
    private List<String> issuers(Caller caller, Account account) {

        return Stream.concat(
                        Stream.of(caller.account()),
                        caller.key().stream().flatMap(key -> key.allIssuers().stream()))
                .filter(id -> !id.equals(account.id()))
                .distinct()
                .toList();
    }

    /** Whether the account has ever had a key. Its first key is handed to its holder. */
    private boolean hasHolder(String name) {
        AccountRegistry latest = log.latest().accounts();
        return latest.findByName(name).filter(a -> !latest.keysOf(a.id()).isEmpty()).isPresent();
    }

    /** Returns the value of {@link ApiKey#issuedBy} for a further key of an account. */
    private String issuer(Caller caller, Account account) {

        return caller.account().equals(account.id())
                ? caller.key().map(ApiKey::issuedBy).orElse("")
                : caller.account();
    }

    /**
     * Returns the named account, creating it if absent and applying the tier. Unspecified fields
     * are preserved, even under concurrent changes.
     *
     * @param role the role of a new account
     * @param keyFor returns the account's new key; nothing changes if that would be refused
     */
    private Account ensureAccount(
            Caller caller,
            String name,
            Optional<Role> role,
            String tier,
            Function<Account, ApiKey> keyFor) {
        Account callerAccount = accounts().accounts().get(caller.account());
        if (name.isEmpty() && callerAccount == null) {
            throw new RefusedException(
                    Reason.INVALID, "Specify the account for the key: --account NAME.");
        }
        String accountName = name.isEmpty() && callerAccount != null ? callerAccount.name() : name;
        boolean isNew = accounts().findByName(accountName).isEmpty();
        if (!tier.isEmpty() || isNew) {
            Optional<Role> initialRole = isNew ? role : Optional.empty();
            ChangeAccount change =
                    new ChangeAccount(
                            Account.ID_PREFIX + randomId(),
                            accountName,
                            initialRole,
                            tier,
                            unixMillis.getAsLong());
            Account changed = change.applyTo(log.latest().accounts().findByName(accountName));
            rehearse(caller, List.of(change, new AddKey(keyFor.apply(changed))));
            act(caller, change);
        }
        return accounts()
                .findByName(accountName)
                .orElseThrow(() ->
                        new RefusedException(Reason.INVALID, "There is no such account any more."));
    }

    private static Role parseRole(String name) {
        return Role.fromLabel(name)
                .filter(role -> role != Role.GUEST)
                .orElseThrow(() ->
                        new RefusedException(
                                Reason.INVALID, "A role is operator, member or service."));
    }

    /**
     * Lists keys by account and age: all for an operator, otherwise the caller's own. A
     * linearizable read.
     */
    public List<KeyListing> listKeys(Caller caller) {
        AccountRegistry accounts = log.latest().accounts();
        return accounts.keys().values().stream()
                .filter(key -> caller.isOperator() || key.accountId().equals(caller.account()))
                .map(key ->
                        listing(
                                key,
                                Objects.requireNonNull(accounts.accounts().get(key.accountId()))))
                .sorted(
                        Comparator.comparing((KeyListing one) -> one.account().name())
                                .thenComparingLong(one -> one.key().createdAtMillis())
                                .thenComparing(one -> one.key().id()))
                .toList();
    }

    /** Revokes a key. Operators may revoke any key, others only their own. */
    public KeyListing revoke(Caller caller, String keyId) {
        AccountRegistry accounts = log.latest().accounts();
        Optional<ApiKey> key = accounts.findKey(keyId);
        boolean isOwn = key.isPresent() && key.get().accountId().equals(caller.account());
        if (!caller.isOperator() && !isOwn) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator revokes other accounts' keys; %s."
                            .formatted(caller.describe()));
        }
        act(caller, new RevokeKey(keyId, unixMillis.getAsLong()));
        // The key may already have been evicted from its account's bounded list of revoked keys.
        ApiKey revoked =
                accounts()
                        .findKey(keyId)
                        .or(() -> key.map(item -> item.revoked(unixMillis.getAsLong())))
                        .orElseThrow(() ->
                                new RefusedException(Reason.INVALID, "There is no such key."));
        return listing(
                revoked, Objects.requireNonNull(accounts().accounts().get(revoked.accountId())));
    }

    /** Returns the current policy from local state, which may be stale. */
    public PolicySettings policy() {
        return log.state().settings();
    }

    /** Returns the current policy with a linearizable read. */
    public PolicySettings latestPolicy() {
        return log.latest().settings();
    }

    /**
     * Applies policy changes in order, atomically. Other settings are preserved, even under
     * concurrent changes.
     *
     * @param changes the new values, in user syntax
     * @param expected preconditions: the change is refused unless these settings have these values
     */
    public PolicySettings changePolicy(
            Caller caller, List<Setting> changes, List<Setting> expected) {
        List<Setting> settings = withDefaults(changes);

        settings.forEach(setting -> requireValidAlias(setting.name(), setting.value()));
        act(caller, new ChangePolicy(settings, normalize(expected)));
        return policy();
    }

    /**
     * Throws unless the caller is an operator.
     *
     * @param action the action for the error message, such as {@code publishes a model}
     */
    static void requireOperator(Caller caller, String action) {
        if (!caller.isOperator()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator %s; %s.".formatted(action, caller.describe()));
        }
    }

    /** Returns whether the caller may invite people and machines to the pool. */
    public boolean mayInvite(Caller caller) {
        return caller.isOperator() || (policy().access().membersInvite() && caller.canVote());
    }

    /** Returns whether the caller may add machines to its own account. */
    public boolean mayLend(Caller caller) {
        Account account = accounts().accounts().get(caller.account());
        return account != null
                && caller.canManageOwnKeys()
                && (account.signedUp() || mayInvite(caller));
    }

    /** Returns a backup of the replicated state, which contains no credentials. */
    public PoolBackup backup() {
        return new PoolBackup(log.latest(), unixMillis.getAsLong());
    }

    /** Returns the record's sealed segments. */
    public SegmentSource segments() {
        return log.segments();
    }

    /** Returns this coordinator's copy of the replicated state, which may be stale. */
    public PoolState localState() {
        return log.state();
    }

    /** Returns the replicated state with a linearizable read. */
    public PoolState latestState() {
        return log.latest();
    }

    /** Returns an account's name, or the id itself if there is no such account. */
    public String nameOf(String accountId) {
        return accounts().nameOf(accountId);
    }

    /** Returns an account's tier, or the tier for callers without an account. */
    public String tierOf(String accountId) {
        return accounts().tierOf(accountId).name();
    }

    private AccountRegistry accounts() {
        return log.state().accounts();
    }
}
