package coop.sahkar.coordinator.accounts;

import coop.sahkar.base.datafolder.HostKey;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The identity behind a request.
 *
 * @param account the account id, or the network address of a caller without a key. Fair queuing,
 *     the prefix cache and rate limits are keyed by it; workers only see an opaque tag derived from
 *     it
 * @param name the display name
 * @param authenticated whether the request carried an API key
 * @param role what the caller may do besides inference
 * @param tier the rate limits that apply
 * @param key the request's API key; empty for anonymous callers and the host key
 * @param reason why the caller makes this request, for the public record; may be empty
 * @param servedBy the names of the accounts whose workers may serve this request: the key's list,
 *     narrowed by the request; see {@code WorkerStandings#allows}
 * @param servedByDefault whether that list is the pool's default, which the caller has not chosen
 * @param suspension why the caller is refused; empty if it is not
 * @param node whether a caller without a key is one of the pool's nodes, which see the names of
 *     machines
 * @param local whether the request comes from a program on the coordinator's machine, and not
 *     through a proxy there
 * @param cache how the request may use the prefix and image caches
 * @param flex whether the request is idle-only work
 */
public record Caller(
        String account,
        String name,
        boolean authenticated,
        Role role,
        Tier tier,
        Optional<ApiKey> key,
        String reason,
        List<String> servedBy,
        boolean servedByDefault,
        String suspension,
        boolean node,
        boolean local,
        CacheOptions cache,
        boolean flex) {

    /**
     * The pseudo-account of a caller with the {@link HostKey} from the coordinator's data
     * directory.
     */
    static final String HOST_OPERATOR = Actor.HOST;

    private static final String REPLAYER = "replays-of-the-pool";

    /** Creates a caller without a stored API key. */
    public Caller(String account, String name, boolean authenticated, Role role, Tier tier) {
        this(
                account,
                name,
                authenticated,
                role,
                tier,
                Optional.empty(),
                "",
                List.of(),
                false,
                "",
                false,
                false,
                CacheOptions.DEFAULT,
                false);
    }

    static Caller of(Account account, ApiKey key, Tier tier) {
        return new Caller(
                account.id(),
                account.name(),
                true,
                key.roleFor(account),
                tier,
                Optional.of(key),
                "",
                key.servedBy(),
                false,
                "",
                false,
                false,
                CacheOptions.DEFAULT,
                false);
    }

    /** Returns this caller with the reason that the public record will show for its action. */
    public Caller withReason(String text) {
        return with(copy -> copy.reason = text.strip());
    }

    /** Identifies this caller in the public record. */
    public Actor actor(long atMillis) {
        return new Actor(account, reason, "", atMillis, key.map(ApiKey::issuedBy).orElse(""));
    }

    Caller withServedBy(List<String> accounts) {
        return with(copy -> copy.setServedBy(accounts, false));
    }

    /** Returns this visitor or guest with the default of a pool in which guests need consent. */
    Caller servedByAnyone() {
        return with(copy -> copy.setServedBy(List.of(ServedBy.ANYONE), true));
    }

    /**
     * Returns this caller for a request with tools, which guests' workers serve only by explicit
     * choice.
     */
    public Caller forTools() {
        return servedByDefault ? with(copy -> copy.setServedBy(List.of(), true)) : this;
    }

    /**
     * Reverses {@link #forTools}; empty unless that alone keeps the request from guests' workers.
     */
    public Optional<Caller> withoutTools() {
        return servedByDefault && servedBy.isEmpty()
                ? Optional.of(servedByAnyone())
                : Optional.empty();
    }

    /** Returns this caller as if it had chosen its current list. */
    public Caller withFixedServedBy() {
        return withServedBy(servedBy);
    }

    Caller withSuspension(String text) {
        return with(copy -> copy.suspension = text);
    }

    /** Returns this caller as one of the pool's nodes. */
    public Caller asNode() {
        return with(copy -> copy.node = true);
    }

    /** Returns this caller as a program on the coordinator's machine. */
    public Caller asLocal() {
        return with(copy -> copy.local = true);
    }

    public Caller withCache(CacheOptions options) {
        return with(copy -> copy.cache = options);
    }

    public Caller withFlex(boolean value) {
        return with(copy -> copy.flex = value);
    }

    /** True if the request has the limits of idle-only work, which need an API key. */
    public boolean hasFlexLimits() {
        return flex && authenticated;
    }

    static Caller anonymous(String address, Tier tier) {
        return new Caller(address, address, false, Role.SERVICE, tier);
    }

    public static Caller host() {
        return new Caller(
                HOST_OPERATOR,
                HOST_OPERATOR,
                true,
                Role.OPERATOR,
                Tier.unlimited(AccessPolicy.MEMBER));
    }

    /** The caller of replays, which the commons pays for. */
    public static Caller replayer() {
        return new Caller(
                        REPLAYER, REPLAYER, true, Role.SERVICE, Tier.unlimited(AccessPolicy.MEMBER))
                .withServedBy(List.of(ServedBy.MEMBERS))
                .withCache(new CacheOptions("", false))
                .withFlex(true);
    }

    /**
     * Identifies the requests that may share cached state: those of one account with the same
     * {@code served_by} list and the same salt.
     */
    public String cacheOwner() {
        String owner = servedBy.isEmpty() ? account : account + servedBy;
        return cache.salt().isEmpty() ? owner : owner + " " + cache.salt();
    }

    public boolean isGuest() {
        return role == Role.GUEST;
    }

    /** True for members, operators, services and the host key; false for guests and visitors. */
    public boolean isVouched() {
        return authenticated && !isGuest();
    }

    public boolean isOperator() {
        return authenticated && role == Role.OPERATOR;
    }

    /** Returns whether the caller may create and revoke keys of its own account. */
    public boolean canManageOwnKeys() {
        return authenticated && role != Role.SERVICE && !isHost();
    }

    /** Returns whether the caller is a member or operator with an account. */
    public boolean canVote() {
        return canManageOwnKeys() && role.votes();
    }

    /** Returns false if somebody other than the account's holder issued the request's API key. */
    public boolean hasOwnKey() {
        return key.map(ApiKey::isOwn).orElse(true);
    }

    /** Describes the caller for a permission error. */
    public String describe() {
        return authenticated
                ? "%s has the role %s".formatted(name, role.label())
                : "no API key was sent";
    }

    /** Returns whether the request carried the coordinator's {@link HostKey}. */
    public boolean isHost() {
        return account.equals(HOST_OPERATOR);
    }

    private Caller with(Consumer<Builder> change) {
        Builder copy = new Builder(this);
        change.accept(copy);
        return new Caller(
                account,
                name,
                authenticated,
                role,
                tier,
                key,
                copy.reason,
                copy.servedBy,
                copy.servedByDefault,
                copy.suspension,
                copy.node,
                copy.local,
                copy.cache,
                copy.flex);
    }

    /** A mutable copy of the components that a request can change. */
    private static final class Builder {
        String reason;
        List<String> servedBy;
        boolean servedByDefault;
        String suspension;
        boolean node;
        boolean local;
        CacheOptions cache;
        boolean flex;

        Builder(Caller from) {
            reason = from.reason;
            servedBy = from.servedBy;
            servedByDefault = from.servedByDefault;
            suspension = from.suspension;
            node = from.node;
            local = from.local;
            cache = from.cache;
            flex = from.flex;
        }

        void setServedBy(List<String> accounts, boolean byDefault) {
            servedBy = accounts;
            servedByDefault = byDefault;
        }
    }
}
