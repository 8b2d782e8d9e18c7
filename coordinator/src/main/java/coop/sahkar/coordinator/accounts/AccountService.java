package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.Command.AddKey;
import coop.sahkar.coordinator.state.Command.ChangeAccount;
import coop.sahkar.coordinator.state.Command.ChangePolicy;
import coop.sahkar.coordinator.state.Command.PutAccount;
import coop.sahkar.coordinator.state.Command.RevokeKey;
import coop.sahkar.coordinator.state.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.Command.SetAccess;
import coop.sahkar.coordinator.state.Command.SetDraftModel;
import coop.sahkar.coordinator.state.Command.SetPolicy;
import coop.sahkar.coordinator.state.Command.Setting;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.Role;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Makes and ends keys, changes the policy, gives notice of models that go and says which guess for
 * others, for those who may. Waits for the log, so never call it from an event loop.
 *
 * <p>Its methods throw {@link RefusedException} for what the caller may not or cannot have, and
 * {@link coop.sahkar.coordinator.state.LogUnavailableException} while the log cannot be written.
 */
public final class AccountService extends AdminServiceBase {
    private static final long MOST_NOTICE_MILLIS = 10L * 365 * 24 * 60 * 60 * 1_000;

    private final AssemblyService assembly;

    /** What stands against something. */
    public enum Reason {
        /** Somebody else could have had it. */
        FORBIDDEN,
        /** It cannot be had. */
        WRONG,
        /** Things stand otherwise than was expected. */
        OVERTAKEN
    }

    /** Why something was not done. */
    public static final class RefusedException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private final Reason why;

        RefusedException(Reason why, String sentence) {
            super(sentence);
            this.why = why;
        }

        /** What stands against it. */
        public Reason why() {
            return why;
        }
    }

    /**
     * A key and whose it is.
     *
     * @param key what is known of it
     */
    public record KeyListing(ApiKey key, Account account) {}

    /**
     * A new key.
     *
     * @param secret the key itself; kept nowhere
     * @param listed what is known of it from now on
     */
    public record CreatedKey(String secret, KeyListing listed) {
        @Override
        public String toString() {
            return "a key of " + listed.account().name();
        }
    }

    public AccountService(ReplicatedLog log, RandomGenerator random, LongSupplier unixMillis) {
        super(log, random, unixMillis);
        this.assembly = new AssemblyService(log, random, unixMillis);
    }

    /** Where members vote, and workers are excluded. */
    public AssemblyService assembly() {
        return assembly;
    }

    /**
     * Makes a key.
     *
     * @param name whose; made if there is no such account; empty for the caller's own
     * @param role what may be done with the key; empty for what the account may, or, of an own key,
     *     what the caller may
     * @param tier the account's tier from now on; empty to leave it
     */
    public CreatedKey create(Caller caller, String name, String role, String tier, String label) {
        boolean own = name.isEmpty() || name.equals(caller.name());
        if (!caller.operator() && !(own && caller.ownsKeys() && role.isEmpty() && tier.isEmpty())) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator makes keys for others, or changes roles and tiers; %s."
                            .formatted(who(caller)));
        }
        if (label.length() > ApiKey.MAX_LABEL || !label.matches("\\P{Cntrl}*")) {
            throw new RefusedException(
                    Reason.WRONG, "A label is at most %d characters.".formatted(ApiKey.MAX_LABEL));
        }
        Optional<Role> asked = role.isEmpty() ? Optional.empty() : Optional.of(role(role));
        Account account = account(caller, name, asked, tier);
        Role its = asked.orElse(caller.operator() ? account.role() : caller.role());
        String secret = ApiKeyFormat.draw(random);
        ApiKey key =
                new ApiKey(
                        "key-" + id(),
                        ApiKeyFormat.hash(secret),
                        account.id(),
                        label,
                        unixMillis.getAsLong(),
                        0,
                        ofItsOwn(its, account));
        propose(new AddKey(key));
        return new CreatedKey(secret, new KeyListing(key, account));
    }

    /**
     * While older releases take part in the pool, which know roles of accounts only, a key can have
     * no other.
     */
    private Optional<Role> ofItsOwn(Role role, Account account) {
        boolean known = log.state().cluster().level() >= FeatureLevel.KEY_ROLES;
        if (!known && role != account.role()) {
            require(FeatureLevel.KEY_ROLES);
        }
        return known ? Optional.of(role) : Optional.empty();
    }

    /**
     * The account of a name, made if there is none, in the tier that is said. What is not said
     * stays as it is, also when somebody else changes it at this moment.
     *
     * @param role of a new account
     */
    private Account account(Caller caller, String name, Optional<Role> role, String tier) {
        Account own = book().accounts().get(caller.account());
        if (name.isEmpty() && own == null) {
            throw new RefusedException(Reason.WRONG, "Say whose key it will be: --account NAME.");
        }
        String whose = name.isEmpty() && own != null ? own.name() : name;
        boolean made = book().named(whose).isEmpty();
        if (!tier.isEmpty() || made) {
            Optional<Role> first = made ? role : Optional.empty();
            ChangeAccount change =
                    new ChangeAccount("acct-" + id(), whose, first, tier, unixMillis.getAsLong());
            // Older releases know accounts as a whole only.
            propose(
                    knowsParts()
                            ? change
                            : new PutAccount(change.whole(book().named(change.name()))));
        }
        return book().named(whose)
                .orElseThrow(() ->
                        new RefusedException(Reason.WRONG, "There is no such account any more."));
    }

    private boolean knowsParts() {
        return log.state().cluster().level() >= FeatureLevel.PARTS;
    }

    private static Role role(String word) {
        return Role.named(word)
                .orElseThrow(() ->
                        new RefusedException(
                                Reason.WRONG, "A role is operator, member or service."));
    }

    /** An operator sees all keys, others their own; by account and age. A linearizable read. */
    public List<KeyListing> keys(Caller caller) {
        if (!caller.operator() && !caller.ownsKeys()) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Keys are listed for those who may make them; %s.".formatted(who(caller)));
        }
        AccountRegistry book = log.latest().accounts();
        return book.accounts().values().stream()
                .filter(account -> caller.operator() || account.id().equals(caller.account()))
                .sorted(Comparator.comparing(Account::name))
                .flatMap(account ->
                        book.keysOf(account.id()).stream().map(key -> new KeyListing(key, account)))
                .toList();
    }

    /** Ends a key: an operator any, others their own. */
    public KeyListing revoke(Caller caller, String keyId) {
        AccountRegistry book = log.latest().accounts();
        Optional<ApiKey> key = book.key(keyId);
        boolean own = key.isPresent() && key.get().accountId().equals(caller.account());
        if (!caller.operator() && !(own && caller.ownsKeys())) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Only an operator ends keys of others; %s.".formatted(who(caller)));
        }
        propose(new RevokeKey(keyId, unixMillis.getAsLong()));
        // Among the revoked keys of its account it may have given way to another already.
        ApiKey ended =
                book().key(keyId)
                        .or(() -> key.map(one -> one.revoked(unixMillis.getAsLong())))
                        .orElseThrow(
                                () -> new RefusedException(Reason.WRONG, "There is no such key."));
        return new KeyListing(
                ended, Objects.requireNonNull(book().accounts().get(ended.accountId())));
    }

    /** The policy in force, as far as this coordinator knows. */
    public PolicySettings policy() {
        return log.state().settings();
    }

    /** The policy in force: a linearizable read. */
    public PolicySettings latestPolicy() {
        return log.latest().settings();
    }

    /**
     * Changes the policy, in order, all or nothing; settings that are not named stay as they are,
     * also when somebody else changes them at this moment.
     *
     * @param written values as people write them
     * @param expected refused unless these settings stand so
     */
    public PolicySettings change(Caller caller, List<Setting> written, List<Setting> expected) {
        mustOperate(caller, "changes the policy");
        List<Setting> settings = plain(written);
        settings.forEach(setting -> require(FeatureLevel.ofSetting(setting.name())));
        if (knowsParts()) {
            propose(new ChangePolicy(settings, plain(expected)));
        } else {
            changeWhole(settings, expected);
        }
        return policy();
    }

    private static List<Setting> plain(List<Setting> written) {
        return written.stream()
                .map(one -> new Setting(one.name(), PolicySettings.plain(one.name(), one.value())))
                .toList();
    }

    /** While older releases take part in the pool: all of the policy as it is to become. */
    private void changeWhole(List<Setting> settings, List<Setting> expected) {
        if (!expected.isEmpty()) {
            throw new RefusedException(
                    Reason.WRONG,
                    "Not every coordinator of the pool knows conditions; give them this release first, and wait a moment.");
        }
        PolicySettings before = policy();
        PolicySettings after = before;
        try {
            for (Setting setting : settings) {
                after = after.with(setting.name(), setting.value());
            }
        } catch (IllegalArgumentException wrong) {
            throw new RefusedException(Reason.WRONG, String.valueOf(wrong.getMessage()));
        }
        if (!after.access().equals(before.access())) {
            propose(new SetAccess(after.access()));
        }
        if (!after.policy().equals(before.policy())) {
            propose(new SetPolicy(after.policy()));
        }
    }

    /**
     * Gives a model's users notice that it will go.
     *
     * @param name its id, or a name that only one model has
     * @param inMillis from now; empty: as soon as was promised
     */
    public ModelRecord giveNotice(Caller caller, String name, OptionalLong inMillis) {
        mustOperate(caller, "withdraws a model");
        long promised = log.state().policy().withdrawalNoticeSeconds() * 1_000L;
        long now = unixMillis.getAsLong();
        long in = Math.clamp(inMillis.orElse(promised), 0, MOST_NOTICE_MILLIS);
        return notice(name, now, now + in);
    }

    /** A model that was to go stays. */
    public ModelRecord takeNoticeBack(Caller caller, String name) {
        mustOperate(caller, "withdraws a model");
        return notice(name, unixMillis.getAsLong(), 0);
    }

    /**
     * Has a small model guess what a large one will say.
     *
     * @param name the large one's id, or a name that only one model has
     * @param draft the small one's; empty: none guesses any more
     * @return the large one, as it is now
     */
    public ModelRecord setDraftModel(Caller caller, String name, String draft) {
        mustOperate(caller, "says which model guesses for another");
        require(FeatureLevel.DRAFT_MODELS);
        ModelRecord model = named(name);
        String draftId = draft.isEmpty() ? "" : named(draft).id();
        propose(new SetDraftModel(model.id(), draftId));
        return log.state().models().getOrDefault(model.id(), model.draftedBy(draftId));
    }

    /**
     * Refuses whoever is no operator.
     *
     * @param does what only operators do, such as {@code publishes a model}
     */
    public static void mustOperate(Caller caller, String does) {
        if (!caller.operator()) {
            throw new RefusedException(
                    Reason.FORBIDDEN, "Only an operator %s; %s.".formatted(does, who(caller)));
        }
    }

    private ModelRecord notice(String name, long nowMillis, long goneAtMillis) {
        if (log.state().cluster().level() < FeatureLevel.NOTICES) {
            throw new RefusedException(
                    Reason.WRONG,
                    "Not every coordinator of the pool knows how to withdraw a model with notice; give them this release first, and wait a moment.");
        }
        ModelRecord model = named(name);
        propose(new ScheduleWithdrawal(model.id(), nowMillis, goneAtMillis));
        return log.state().models().getOrDefault(model.id(), model.goneAt(goneAtMillis));
    }

    /** The one model that an id or a name means. */
    private ModelRecord named(String name) {
        List<ModelRecord> found = log.state().modelsNamed(name);
        if (found.size() != 1) {
            throw new RefusedException(
                    Reason.WRONG,
                    found.isEmpty()
                            ? "No such model is published; 'sahkar models' lists them."
                            : "Several models have this name; use the id of one.");
        }
        return found.getFirst();
    }

    /** Whether somebody may let machines join. */
    public boolean invites(Caller caller) {
        return caller.operator() || (policy().access().membersInvite() && caller.ownsKeys());
    }

    /** Refuses whoever may not let machines join. */
    public void mustInvite(Caller caller) {
        if (!invites(caller)) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "Ask an operator to let a machine join; %s.".formatted(who(caller)));
        }
    }

    /** What the coordinators share, as a file to keep; no secret is in it. */
    public byte[] backup(Caller caller) {
        mustOperate(caller, "takes a backup");
        return PoolBackup.write(log.latest());
    }

    /** All that this coordinator knows. */
    public PoolState known() {
        return log.state();
    }

    /** What an account is called; the id itself where it is none. */
    public String nameOf(String accountId) {
        Account account = book().accounts().get(accountId);
        return account == null ? accountId : account.name();
    }

    /** The tier of an account, or of whoever has none. */
    public String tierOf(String accountId) {
        return book().tierOf(accountId).name();
    }

    private AccountRegistry book() {
        return log.state().accounts();
    }
}
