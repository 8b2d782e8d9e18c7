package coop.sahkar.coordinator.placement;

import coop.sahkar.model.capacity.ModelSize;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.memory.ModelFootprint;

/**
 * A model as input to the planner.
 *
 * @param id {@code name@digest}
 * @param name the display name
 * @param footprint the sizes of its parts
 * @param cuts where it may be split
 * @param oldestRelease the oldest llama.cpp release that loads it
 * @param minStages the minimum number of spans, capped at the number it can be split into
 * @param hasSource whether a published source is reachable; if not, weights are available only from
 *     workers
 * @param demand approximate recent demand in tokens per second; at least 1
 * @param sessionPositions the maximum positions of one session
 * @param draftBytes the memory for a draft model at each head; 0 without one
 * @param onDemand whether requests wait for it to load, so that shards on disk are preferred
 * @param architecture its {@code general.architecture}
 */
public record PlanModel(
        String id,
        String name,
        ModelFootprint footprint,
        Cuts cuts,
        LlamaRelease oldestRelease,
        int minStages,
        boolean hasSource,
        long demand,
        int sessionPositions,
        long draftBytes,
        boolean onDemand,
        String architecture) {

    /** Session length is limited only by the KV cache size. */
    private static final int UNLIMITED = Integer.MAX_VALUE;

    public PlanModel {
        minStages = Math.min(minStages, cuts.units());
    }

    /** Creates a pinned model without a draft model or a session length limit. */
    public PlanModel(
            String id,
            String name,
            ModelFootprint footprint,
            Cuts cuts,
            LlamaRelease oldestRelease,
            int minStages,
            boolean hasSource,
            long demand) {
        this(
                id,
                name,
                footprint,
                cuts,
                oldestRelease,
                minStages,
                hasSource,
                demand,
                UNLIMITED,
                0,
                false,
                "");
    }

    /**
     * Returns the target KV cache size: the policy's size per shard, doubled until the longest
     * session fits.
     */
    int desiredPositions(int policyPositions) {
        int positions = policyPositions;
        while (positions < sessionPositions && sessionPositions < UNLIMITED) {
            positions *= 2;
        }
        return positions;
    }

    /** Returns the KV cache size below which an idle model should give way to this one. */
    int usefulPositions(int policyPositions) {
        return Math.min(ModelSize.USEFUL_POSITIONS, Math.min(sessionPositions, policyPositions));
    }

    PlanModel withoutDraft() {
        return withDraft(0);
    }

    /** Returns a copy that reserves this much memory for a draft model at each head. */
    PlanModel withDraft(long bytes) {
        return with(sessionPositions, bytes);
    }

    /** Returns a copy whose sessions are at most this long. */
    PlanModel withMaxSessionPositions(int positions) {
        return with(Math.min(sessionPositions, positions), draftBytes);
    }

    private PlanModel with(int positions, long bytes) {
        return new PlanModel(
                id,
                name,
                footprint,
                cuts,
                oldestRelease,
                minStages,
                hasSource,
                demand,
                positions,
                bytes,
                onDemand,
                architecture);
    }
}
