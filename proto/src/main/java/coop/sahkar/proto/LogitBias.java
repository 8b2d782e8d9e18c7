package coop.sahkar.proto;

/** The meaning of logit bias values, shared by gateway, head and tail. */
@Internal
public final class LogitBias {
    /** The largest bias. */
    public static final float MAX = 100;

    /** The smallest bias. It bans a token, as in OpenAI's API. */
    public static final float BAN = -MAX;

    private LogitBias() {}

    /** Combines two biases of one token: they add up, and a ban always wins. */
    public static float combine(float first, float second) {
        return first <= BAN || second <= BAN ? BAN : Math.max(BAN, Math.min(MAX, first + second));
    }
}
