package coop.sahkar.coordinator.state;

import coop.sahkar.governance.Policy;

/**
 * The feature levels that log entries may require. The level is part of the replicated state. The
 * leader raises it once every coordinator supports a higher one, so that a rolling upgrade never
 * writes entries that an older release would misread. A coordinator that meets an unsupported level
 * stops applying entries.
 */
public final class FeatureLevel {
    /** Pools that predate feature levels. */
    public static final int NONE = 0;

    /**
     * Adds withdrawal notices for models. Level 1 added multiple coordinators, level 2
     * certificates.
     */
    public static final int NOTICES = 3;

    /**
     * Adds changes to single settings and account fields, and barriers. Any new policy setting
     * needs a new level, because coordinators must agree on which settings exist.
     */
    public static final int PARTIAL_UPDATES = 4;

    /** Adds worker exclusion and the audit interval setting. */
    public static final int AUDITS = 5;

    /** Adds member votes. */
    public static final int VOTES = 6;

    /** Adds draft models. */
    public static final int DRAFT_MODELS = 7;

    /** Adds tracking of workers' recent earnings in the ledger, so that they can be withheld. */
    public static final int WITHHOLDING = 8;

    /** Adds tickets in which one worker serves several stages. */
    public static final int MULTI_STAGE = 9;

    /** Adds roles on individual API keys. */
    public static final int KEY_ROLES = 10;

    /** Adds the setting that lets members invite workers. */
    public static final int INVITATIONS = 11;

    /**
     * Adds models with multi-token prediction layers, without an output norm, or with very many
     * tensors.
     */
    public static final int WIDER_MANIFESTS = 12;

    /**
     * Adds invitation links, sign-up, guests, the pool's profile, and machines that accounts own.
     */
    public static final int SIGNUP = 13;

    /**
     * Adds the public record, signed ballots, proposals beyond the policy, and API keys that name
     * their issuer or restrict the workers that serve them.
     */
    public static final int RECORD = 14;

    /** Adds prefix cache lifetimes above ten minutes, and a context length per model. */
    public static final int SHARING = 15;

    /** Adds models on demand, replacing a model, aliases, machine names and saved addresses. */
    public static final int ON_DEMAND = 16;

    /** Adds shards that start at a manifest's irregular split points. */
    public static final int SPLIT_POINTS = 17;

    /**
     * Adds sealed record segments, entries for every operator action, and key replacements that
     * members approve.
     */
    public static final int MEMBER_RIGHTS = 18;

    /** Adds the settings for the prefix cache on disk and for the price of cached tokens. */
    public static final int CACHE_SETTINGS = 19;

    /** Adds the names, dates and API keys of members' devices. */
    public static final int DEVICE_NAMES = 20;

    /** Adds request defaults per model, and gives a new model those of its file. */
    public static final int MODEL_DEFAULTS = 21;

    /** Adds the pool's activity history, events and pseudonym key. */
    public static final int DASHBOARD = 22;

    /**
     * Adds the rules for guests, suspensions, the end of accounts, and the operators' measures
     * against abuse.
     */
    public static final int GUESTS = 23;

    /** Adds each machine's history, public names, and applications for membership. */
    public static final int DONORS = 24;

    /** Adds responses without a default length, and replaces the unsafe defaults of older pools. */
    public static final int SAFE_DEFAULTS = 25;

    /**
     * Adds draft models of other vocabularies, those that the pool chooses or adds, and tickets
     * that name Gumbel sampling.
     */
    public static final int AUTOMATIC_DRAFTS = 26;

    /** Adds the setting for how much idle-only work counts. */
    public static final int FLEX = 27;

    /** Adds models without weights, which only external engines serve. */
    public static final int ENGINE_MODELS = 28;

    /**
     * Keeps an operator, an admitted guest's recovery code, a deleted guest's reports and the
     * longer of two blocks. Ends join tokens at a recovery, and refuses more names that look alike.
     */
    public static final int ACCOUNT_SAFETY = 29;

    /**
     * Adds the findings of replays and the suspensions that follow, and pays no suspended account.
     */
    public static final int REPLAYS = 30;

    /**
     * The level of 0.4.0, the oldest release that serves together with this one. Below it, a
     * coordinator only takes part in Raft and in changes of membership. Only the replicated state
     * and the readers of stored data tell the levels up to this one apart.
     */
    public static final int BASELINE = DONORS;

    /** The highest level that this release supports. */
    public static final int SUPPORTED = REPLAYS;

    /** The longest prefix cache lifetime that releases before {@link #SHARING} can read. */
    private static final int SHORT_PREFIX_CACHE_MILLIS = 10 * 60 * 1000;

    private FeatureLevel() {}

    /** Returns the level that the pool needs before it can have this policy. */
    public static int requiredFor(Policy policy) {
        if (policy.defaultMaxTokens() == 0) {
            return SAFE_DEFAULTS;
        }
        return policy.prefixCacheMillis() > SHORT_PREFIX_CACHE_MILLIS ? SHARING : NONE;
    }

    /** Returns the level that the pool needs before a policy setting can be changed. */
    public static int requiredForSetting(String name) {
        if (name.startsWith("flex.")) {
            return FLEX;
        }
        if (name.startsWith("guests.") || name.equals("about.terms")) {
            return GUESTS;
        }
        if (name.startsWith("aliases.") || name.startsWith("models.")) {
            return ON_DEMAND;
        }
        if (name.startsWith("votes.")) {
            return name.equals("votes.quorum_scale") ? RECORD : VOTES;
        }
        if (name.startsWith("signup.") || name.startsWith("about.")) {
            return SIGNUP;
        }
        if (name.equals("pool.cache_on_disk") || name.equals("ledger.cached_prompt_percent")) {
            return CACHE_SETTINGS;
        }
        if (name.equals("members_invite")) {
            return INVITATIONS;
        }
        return name.equals("pool.audit_interval_millis") ? AUDITS : NONE;
    }
}
