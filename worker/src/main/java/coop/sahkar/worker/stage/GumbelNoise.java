package coop.sahkar.worker.stage;

/**
 * The Gumbel noise of one position. The token with the highest sum of logit and noise is a sample
 * of the softmax. Two similar distributions mostly select the same token that way, so a draft model
 * that knows the noise is right more often, and rounding rarely changes a text. Part of the
 * protocol: all workers must compute it identically.
 *
 * <p>With the terms of {@link PositionRandom}:
 *
 * <pre>
 * u = ((mix(bits + (token + 1) · γ) >>> 12) + 0.5) · 2^-52
 * noise = -ln(-ln(u))
 * </pre>
 */
public final class GumbelNoise {
    /** Slightly more than ln(2). */
    private static final double NOISE_PER_BIT = 0.6932;

    private final long key;

    public GumbelNoise(long seed, int position) {
        key = PositionRandom.bits(seed, position);
    }

    public double of(int token) {
        double uniform = ((PositionRandom.split(key, token) >>> 12) + 0.5) * 0x1.0p-52;
        return -StrictMath.log(-StrictMath.log(uniform));
    }

    /**
     * Returns an upper bound of a token's noise, which needs no logarithm: -ln(u) exceeds 1 - u.
     */
    public double bound(int token) {
        return (Long.numberOfLeadingZeros(~PositionRandom.split(key, token)) + 1) * NOISE_PER_BIT;
    }
}
