package coop.sahkar.worker.stage;

/**
 * Randomness as a function of (seed, position), so that any tail that samples a position selects
 * the same token. Part of the protocol: all workers must compute it identically.
 *
 * <p>With {@code mix} the finalizer of SplitMix64 (multipliers 0xBF58476D1CE4E5B9 and
 * 0x94D049BB133111EB, shifts 30, 27, 31) and γ = 0x9E3779B97F4A7C15, all modulo 2^64:
 *
 * <pre>
 * bits = mix(mix(seed) + (position + 1) · γ)
 * uniform = (bits >>> 11) · 2^-53
 * </pre>
 *
 * <p>The seed is mixed first, so that the streams of seeds that differ by γ do not overlap.
 */
public final class PositionRandom {
    private static final long GAMMA = 0x9E3779B97F4A7C15L;

    private PositionRandom() {}

    /** A number in {@code [0, 1)}. */
    public static double uniform(long seed, int position) {
        return (bits(seed, position) >>> 11) * 0x1.0p-53;
    }

    static long bits(long seed, int position) {
        return split(mix(seed), position);
    }

    static long split(long key, int index) {
        return mix(key + (index + 1L) * GAMMA);
    }

    private static long mix(long bits) {
        bits = (bits ^ (bits >>> 30)) * 0xBF58476D1CE4E5B9L;
        bits = (bits ^ (bits >>> 27)) * 0x94D049BB133111EBL;
        return bits ^ (bits >>> 31);
    }
}
