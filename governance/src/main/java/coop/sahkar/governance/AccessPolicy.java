package coop.sahkar.governance;

import java.util.Collections;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Who may use the pool, and the rate limits that apply.
 *
 * @param anonymous whether callers without an API key are served
 * @param membersInvite whether members, and not only operators, may invite machines
 * @param openSignup whether anyone may create a guest account without an invitation
 * @param guestMachines how many machines a guest account may add
 * @param guests the rules for guests as a group
 * @param profile how the pool introduces itself
 * @param models model aliases and the keep-alive limit
 * @param flexPercent how much a token of idle-only work counts against the daily limits
 * @param tiers by name; always includes {@link #ANONYMOUS} and {@link #MEMBER}
 */
public record AccessPolicy(
        boolean anonymous,
        boolean membersInvite,
        boolean openSignup,
        int guestMachines,
        GuestPolicy guests,
        PoolProfile profile,
        ModelPolicy models,
        int flexPercent,
        SortedMap<String, Tier> tiers) {
    /** The tier of callers without an API key, who are identified by network address. */
    public static final String ANONYMOUS = "anonymous";

    /** The default tier of accounts. */
    public static final String MEMBER = "member";

    /** The tier of accounts from open sign-up, if it exists. */
    public static final String GUEST = "guest";

    public static final int MAX_TIERS = 32;

    public static final int DEFAULT_GUEST_MACHINES = 2;

    public static final int DEFAULT_FLEX_PERCENT = 10;

    /** A new pool allows anonymous access and has no limits. */
    public static final AccessPolicy DEFAULT = new AccessPolicy(true, new TreeMap<>());

    /**
     * A new public pool requires API keys. The limits let a member run a coding agent but not
     * occupy the pool; those for anonymous callers apply once an operator admits them.
     */
    public static final AccessPolicy PUBLIC =
            new AccessPolicy(
                    false,
                    new TreeMap<>(
                            Map.of(
                                    MEMBER,
                                    new Tier(MEMBER, 60, 0, 5_000_000, 4, 0),
                                    ANONYMOUS,
                                    new Tier(ANONYMOUS, 10, 0, 100_000, 1, 0))));

    /** A new public pool that serves visitors, and at which anyone may sign up. */
    public static final AccessPolicy OPEN =
            PUBLIC.withAnonymous(true).withOpenSignup(true).readyForGuests();

    /**
     * Adds the required tiers if they are missing.
     *
     * @throws IllegalArgumentException if there are too many tiers
     */
    public AccessPolicy {
        TreeMap<String, Tier> all = new TreeMap<>(tiers);
        all.putIfAbsent(ANONYMOUS, Tier.unlimited(ANONYMOUS));
        all.putIfAbsent(MEMBER, Tier.unlimited(MEMBER));
        if (all.size() > MAX_TIERS) {
            throw new IllegalArgumentException("a pool has at most %s tiers".formatted(MAX_TIERS));
        }
        tiers = Collections.unmodifiableSortedMap(all);
    }

    /** Creates a policy in which only operators may invite machines. */
    public AccessPolicy(boolean anonymous, SortedMap<String, Tier> tiers) {
        this(
                anonymous,
                false,
                false,
                DEFAULT_GUEST_MACHINES,
                GuestPolicy.NONE,
                PoolProfile.EMPTY,
                ModelPolicy.DEFAULT,
                DEFAULT_FLEX_PERCENT,
                tiers);
    }

    /** The tier with this name, or the anonymous tier if there is none. */
    public Tier tier(String name) {
        Tier found = tiers.get(name);
        return found == null ? tiers.getOrDefault(ANONYMOUS, Tier.unlimited(ANONYMOUS)) : found;
    }

    /** Returns a copy in which each rule for guests that is not set has its default. */
    public AccessPolicy readyForGuests() {
        SortedMap<String, Tier> all = new TreeMap<>(tiers);
        all.putIfAbsent(GUEST, GuestPolicy.DEFAULT_TIER);
        GuestPolicy defaults = GuestPolicy.DEFAULT;
        return withTiers(all)
                .withGuests(
                        new GuestPolicy(
                                defaults.needConsent(),
                                guests.tokensPerDay() == 0
                                        ? defaults.tokensPerDay()
                                        : guests.tokensPerDay(),
                                guests.idleDays() == 0 ? defaults.idleDays() : guests.idleDays()));
    }

    public AccessPolicy withGuests(GuestPolicy value) {
        return with(builder -> builder.guests = value);
    }

    public AccessPolicy withAnonymous(boolean value) {
        return with(builder -> builder.anonymous = value);
    }

    public AccessPolicy withMembersInvite(boolean value) {
        return with(builder -> builder.membersInvite = value);
    }

    public AccessPolicy withOpenSignup(boolean value) {
        return with(builder -> builder.openSignup = value);
    }

    public AccessPolicy withGuestMachines(int value) {
        return with(builder -> builder.guestMachines = value);
    }

    public AccessPolicy withProfile(PoolProfile value) {
        return with(builder -> builder.profile = value);
    }

    public AccessPolicy withModels(ModelPolicy value) {
        return with(builder -> builder.models = value);
    }

    public AccessPolicy withFlexPercent(int value) {
        return with(builder -> builder.flexPercent = value);
    }

    public AccessPolicy withTiers(SortedMap<String, Tier> value) {
        return with(builder -> builder.tiers = value);
    }

    private AccessPolicy with(Consumer<Builder> change) {
        Builder builder = new Builder(this);
        change.accept(builder);
        return builder.build();
    }

    /** A mutable copy of the components. */
    private static final class Builder {
        boolean anonymous;
        boolean membersInvite;
        boolean openSignup;
        int guestMachines;
        GuestPolicy guests;
        PoolProfile profile;
        ModelPolicy models;
        int flexPercent;
        SortedMap<String, Tier> tiers;

        Builder(AccessPolicy from) {
            anonymous = from.anonymous();
            membersInvite = from.membersInvite();
            openSignup = from.openSignup();
            guestMachines = from.guestMachines();
            guests = from.guests();
            profile = from.profile();
            models = from.models();
            flexPercent = from.flexPercent();
            tiers = from.tiers();
        }

        AccessPolicy build() {
            return new AccessPolicy(
                    anonymous,
                    membersInvite,
                    openSignup,
                    guestMachines,
                    guests,
                    profile,
                    models,
                    flexPercent,
                    tiers);
        }
    }
}
