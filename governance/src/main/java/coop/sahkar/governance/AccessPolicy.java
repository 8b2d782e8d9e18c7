package coop.sahkar.governance;

import java.util.Collections;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Who may use the pool, and the rate limits that apply.
 *
 * @param anonymous whether callers without an API key are served
 * @param membersInvite whether members, and not only operators, may invite machines
 * @param tiers by name; always includes {@link #ANONYMOUS} and {@link #MEMBER}
 */
public record AccessPolicy(
        boolean anonymous, boolean membersInvite, SortedMap<String, Tier> tiers) {
    /** The tier of callers without an API key, who are identified by network address. */
    public static final String ANONYMOUS = "anonymous";

    /** The default tier of accounts. */
    public static final String MEMBER = "member";

    public static final int MAX_TIERS = 32;

    /** A new pool allows anonymous access and has no limits. */
    public static final AccessPolicy DEFAULT = new AccessPolicy(true, new TreeMap<>());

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
        this(anonymous, false, tiers);
    }

    /** The tier with this name, or the anonymous tier if there is none. */
    public Tier tier(String name) {
        Tier found = tiers.get(name);
        return found == null ? tiers.getOrDefault(ANONYMOUS, Tier.unlimited(ANONYMOUS)) : found;
    }
}
