package coop.sahkar.coordinator.routing;

import java.util.List;

/**
 * The constraints and preferences of a route search.
 *
 * @param positions the free KV positions that every stage needs
 * @param prefer workers that already hold part of the session or its shared prefix
 * @param affinityBonusMicros the bonus for keeping one of them, in microseconds per token; a route
 *     without it must be faster by more than this
 * @param seed breaks ties between replicas of nearly equal cost
 * @param promptTokens the length of the prompt, with its cached part; 0 if unknown
 * @param width the values in a row of the model
 * @param allowsOneWorker whether a new session may stay on one worker that holds every layer in
 *     several shards
 */
public record RouteCriteria(
        int positions,
        List<PreferredStage> prefer,
        long affinityBonusMicros,
        long seed,
        int promptTokens,
        int width,
        boolean allowsOneWorker) {
    public RouteCriteria {
        prefer = List.copyOf(prefer);
    }

    /** Returns criteria that require only this many free positions. */
    static RouteCriteria capacityOnly(int positions) {
        return new RouteCriteria(positions, List.of(), 0, 0, 0, 0, false);
    }

    static RouteCriteria of(
            int positions, List<PreferredStage> prefer, long bonusMicros, long seed) {
        return new RouteCriteria(positions, prefer, bonusMicros, seed, 0, 0, false);
    }

    boolean isPreferred(StageOffer offer) {
        return prefer.stream().anyMatch(holder -> holder.matches(offer));
    }

    /** The tokens that a stage without the cache would have to recompute. */
    int cachedTokens() {
        return prefer.stream().mapToInt(PreferredStage::cachedTokens).max().orElse(0);
    }

    /** True if a route that starts here leaves the head's cache, so that every stage recomputes. */
    boolean losesCache(StageOffer head) {
        return !isPreferred(head) && prefer.stream().anyMatch(PreferredStage::isHead);
    }

    RouteCriteria withPrompt(int tokens, int rowWidth) {
        return new RouteCriteria(
                positions, prefer, affinityBonusMicros, seed, tokens, rowWidth, allowsOneWorker);
    }

    RouteCriteria withOneWorker(boolean allowed) {
        return new RouteCriteria(
                positions, prefer, affinityBonusMicros, seed, promptTokens, width, allowed);
    }
}
