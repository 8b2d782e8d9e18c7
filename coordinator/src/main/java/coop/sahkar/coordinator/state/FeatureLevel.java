package coop.sahkar.coordinator.state;

/**
 * What entries of the log may ask of whoever applies them. The level is part of the replicated
 * state; the leader raises it when every coordinator knows a higher one, so that a rolling upgrade
 * never writes what an older release would misread. A coordinator that finds a level it does not
 * know applies nothing more.
 */
public final class FeatureLevel {
    /** Pools from before there were levels. */
    public static final int NONE = 0;

    /** From here on models may be given notice. 1 brought several coordinators, 2 certificates. */
    public static final int NOTICES = 3;

    /**
     * From here on the log takes changes of single settings and of parts of accounts, and barriers.
     * A setting of the policy that this release does not know needs another level: coordinators
     * must agree on which there are.
     */
    public static final int PARTS = 4;

    /** From here on workers may be excluded, and the policy says how often they are audited. */
    public static final int AUDITS = 5;

    /** From here on members vote. */
    public static final int VOTES = 6;

    /** From here on a model may have a draft model. */
    public static final int DRAFT_MODELS = 7;

    /** From here on the ledger remembers what workers earned lately, to withhold it. */
    public static final int WITHHOLDING = 8;

    /** From here on every coordinator reads tickets in which a worker is several stages. */
    public static final int SEVERAL_STAGES = 9;

    /** From here on a key may have a role of its own. */
    public static final int KEY_ROLES = 10;

    /** From here on the policy says whether members let machines join. */
    public static final int INVITATIONS = 11;

    /**
     * From here on a model may have blocks that only predict, no output norm, or very many tensors.
     */
    public static final int WIDER_MANIFESTS = 12;

    /** The highest level that this release knows. */
    public static final int KNOWN = WIDER_MANIFESTS;

    private FeatureLevel() {}

    /** What all coordinators must know before a setting of the policy changes. */
    public static int ofSetting(String name) {
        if (name.startsWith("votes.")) {
            return VOTES;
        }
        if (name.equals("members_invite")) {
            return INVITATIONS;
        }
        return name.equals("pool.audit_interval_millis") ? AUDITS : NONE;
    }
}
