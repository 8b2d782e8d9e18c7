package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;

/**
 * The share of one generation's prompt that came from the prefix cache, for rate limits and
 * credits. Not thread-safe.
 */
public final class CachedShare {
    private double reported;
    private boolean finished;
    private boolean rerouted;

    public void onEvent(GenerationEvent event) {
        rerouted |= event.hasRerouted();
        if (event.hasFinished()) {
            Finished end = event.getFinished();
            long prompt = Math.max(1, Integer.toUnsignedLong(end.getPromptTokens()));
            reported = Math.min(1, (double) Integer.toUnsignedLong(end.getReusedTokens()) / prompt);
            finished = true;
        }
    }

    /**
     * Returns the share, from 0 to 1. The head reports it only at the end, so an interrupted
     * generation has the expected share. So has at least a repaired one: recomputation is free.
     *
     * @param expected the share that the coordinator found in its index of cached prefixes
     */
    public double orExpected(double expected) {
        return finished && !rerouted ? reported : Math.max(reported, expected);
    }
}
