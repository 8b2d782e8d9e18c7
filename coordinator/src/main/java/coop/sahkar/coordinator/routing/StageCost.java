package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.cost.Pipeline;
import java.util.ArrayList;
import java.util.List;

/**
 * Estimates a stage's cost per token, in microseconds. Pure.
 *
 * <p>The cost is the compute time, increased by concurrent sessions, queued rows and KV cache
 * pressure, plus a fixed cost per hop. Up to {@link #NOISE_PERCENT} percent of seeded jitter is
 * added, so that requests that see the same pool state, at one coordinator or several, do not all
 * pick the same replica.
 *
 * <p>Costs that a request pays once, such as recomputing its cached tokens, are spread over the
 * tokens of a typical response. The cheapest route thus has the shortest expected time to the end
 * of the response.
 */
final class StageCost {
    /** The cost of a hop apart from network latency: serialization and waiting for a batch. */
    static final long HOP_MICROS = Pipeline.HOP_NANOS / 1_000;

    /** This many concurrent sessions double a stage's cost. */
    private static final int SESSIONS_TO_DOUBLE = 4;

    /** This many queued rows mean waiting for one more batch. */
    private static final int ROWS_PER_BATCH = 32;

    /** A stage with a full KV cache costs a quarter more than an empty one. */
    private static final int FULL_CACHE_DIVISOR = 4;

    private static final int NOISE_PERCENT = 10;

    private static final int TYPICAL_RESPONSE_TOKENS = 256;

    /** A home's uplink takes about this long for a row, however fast the stage is. */
    private static final long MIN_ROW_MICROS = 1_000;

    private StageCost() {}

    /** Estimates how long a stage takes for this many rows of a prompt. */
    static long prefillMicros(StageOffer offer, int rows) {
        return Math.max(rows * MIN_ROW_MICROS, (long) (offer.time().prefill(rows) / 1e3));
    }

    /** Returns a route's cost for the new part of the prompt, which its stages pipeline. */
    static long promptMicros(List<StageOffer> route, RouteCriteria terms, LinkCosts links) {
        int rows = terms.promptTokens() - terms.cachedTokens();
        if (rows <= 0) {
            return 0;
        }
        List<Pipeline.Stage> stages = new ArrayList<>();
        int sessions = 0;
        for (int i = 0; i < route.size(); i++) {
            StageOffer from = route.get(i);
            StageOffer to = route.get((i + 1) % route.size());
            boolean oneMachine = MeasuredLinkCosts.isSameMachine(from.endpoint(), to.endpoint());
            stages.add(new Pipeline.Stage(from.time(), oneMachine ? 0 : links.micros(from, to)));
            sessions = Math.max(sessions, from.sessions());
        }
        double micros = new Pipeline(stages, terms.width(), false).promptNanos(rows) / 1e3;
        return (long)
                (micros * (1 + (double) sessions / SESSIONS_TO_DOUBLE) / TYPICAL_RESPONSE_TOKENS);
    }

    /**
     * Returns the cost per token.
     *
     * @param losesCache whether the route's head lacks the cache, so that no stage can use its own
     */
    static long micros(StageOffer offer, RouteCriteria terms, boolean losesCache) {
        long compute = offer.computeMicros();
        boolean preferred = terms.isPreferred(offer);
        boolean reusesCache = preferred && !losesCache;
        long contended = compute * (SESSIONS_TO_DOUBLE + offer.sessions()) / SESSIONS_TO_DOUBLE;
        // New sessions keep away from a queue, but a cached one only weighs the wait for it.
        long queue =
                reusesCache
                        ? prefillMicros(offer, offer.queuedRows()) / TYPICAL_RESPONSE_TOKENS
                        : compute * offer.queuedRows() / ROWS_PER_BATCH;
        long load = contended + queue + kvPressure(offer, compute);
        long noise = load * NOISE_PERCENT * noise(offer.workerId(), terms.seed()) / (100L * 1024);
        long recompute =
                reusesCache
                        ? 0
                        : prefillMicros(offer, terms.cachedTokens()) / TYPICAL_RESPONSE_TOKENS;
        long affinityBonus =
                preferred && terms.affinityBonusMicros() > 0
                        ? terms.affinityBonusMicros() + compute
                        : 0;
        return HOP_MICROS + load + noise + recompute - affinityBonus;
    }

    private static long kvPressure(StageOffer offer, long compute) {
        if (offer.kvCells() <= 0 || offer.freePositions() == StageOffer.UNKNOWN) {
            return 0;
        }
        long used = Math.max(0, offer.kvCells() - offer.freePositions());
        return compute * used / (FULL_CACHE_DIVISOR * (long) offer.kvCells());
    }

    /** Hashes a seed and a name to 0..1023, using the SplitMix64 finalizer. */
    static long noise(String name, long seed) {
        long mixed = seed * 0x9E3779B97F4A7C15L;
        for (int i = 0; i < name.length(); i++) {
            mixed = 31 * mixed + name.charAt(i);
        }
        mixed = (mixed ^ (mixed >>> 30)) * 0xBF58476D1CE4E5B9L;
        mixed = (mixed ^ (mixed >>> 27)) * 0x94D049BB133111EBL;
        return (mixed ^ (mixed >>> 31)) >>> 54;
    }
}
