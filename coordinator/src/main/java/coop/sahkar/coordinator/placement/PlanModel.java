package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.state.Experts;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;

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
 * @param draftBytes the memory for a draft model at each head of a split chain; 0 without one
 * @param hasDraftModel whether it has a draft model, or gets one once its workers are far apart
 * @param onDemand whether requests wait for it to load, so that shards on disk are preferred
 * @param architecture its {@code general.architecture}
 * @param experts the part of its weights that a token reads only in part
 * @param absence whether a worker that has some of its layers may be about to return
 * @param workload its recent use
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
        boolean hasDraftModel,
        boolean onDemand,
        String architecture,
        Experts experts,
        Absence absence,
        Workload workload) {
    /** What the absence of a worker rules out for a model; see {@link AbsenceGrace}. */
    public enum Absence {
        /** Nothing. */
        NONE,
        /** Downloads for which a worker would have to delete one of the model's shards. */
        RECENT,
        /** All downloads, and a shorter context. */
        BRIEF
    }

    /** llama.cpp pads a KV cache to a multiple of this. */
    private static final int CELL_PADDING = 256;

    /** Session length is limited only by the KV cache size. */
    private static final int UNLIMITED = Integer.MAX_VALUE;

    public PlanModel {
        minStages = Math.min(minStages, cuts.units());
    }

    /** Creates a model that is not published yet, for a {@link Forecast}. */
    public static PlanModel candidate(
            String name,
            ModelFootprint footprint,
            Cuts cuts,
            LlamaRelease oldestRelease,
            String architecture,
            int contextTokens,
            Experts experts) {
        return new PlanModel(
                name + "@candidate",
                name,
                footprint,
                cuts,
                oldestRelease,
                0,
                true,
                1,
                contextTokens,
                0,
                false,
                true,
                architecture,
                experts,
                Absence.NONE,
                Workload.NONE);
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

    /** Returns the smallest KV cache that holds its wanted context. */
    int contextPositions(int policyPositions) {
        return sessionPositions == UNLIMITED
                ? policyPositions
                : Math.min(
                        desiredPositions(policyPositions),
                        Math.ceilDiv(sessionPositions, CELL_PADDING) * CELL_PADDING);
    }

    /**
     * Returns the KV cache sizes to try, largest first: the target, its halves, and the context.
     */
    List<Integer> cacheSizes(int policyPositions, int minPositions) {
        SortedSet<Integer> sizes =
                new TreeSet<>(List.of(Math.max(minPositions, contextPositions(policyPositions))));
        for (int cells = desiredPositions(policyPositions); cells >= minPositions; cells /= 2) {
            sizes.add(cells);
        }
        return List.copyOf(sizes.reversed());
    }

    Span layers() {
        return new Span(0, cuts.blockCount());
    }

    boolean hasRoute(List<Replica> replicas) {
        return Chains.hasRoute(cuts.blockCount(), replicas);
    }

    /** Returns the longest session that these replicas hold. */
    int context(List<Replica> replicas) {
        return Math.min(sessionPositions, Chains.maxKvCells(cuts.blockCount(), replicas));
    }

    /** Returns the memory that a shard needs for the draft model. */
    long draftBytes(Span span) {
        return span.isHead() && !span.equals(layers()) ? draftBytes : 0;
    }

    /** Returns a copy that reserves this much memory for a draft model at each head. */
    PlanModel withDraftBytes(long bytes) {
        return with(bytes, hasDraftModel, absence, demand, workload);
    }

    /** Returns a copy that has a draft model, or has none. */
    public PlanModel withDraftModel(boolean drafts) {
        return with(draftBytes, drafts, absence, demand, workload);
    }

    /** True if several tokens share a round trip between distant workers. */
    boolean isDrafted() {
        return hasDraftModel || footprint.hasMtp(layers());
    }

    PlanModel withAbsence(Absence newAbsence) {
        return with(draftBytes, hasDraftModel, newAbsence, demand, workload);
    }

    PlanModel unused() {
        return with(draftBytes, hasDraftModel, absence, 1, Workload.NONE);
    }

    private PlanModel with(
            long bytes, boolean drafts, Absence newAbsence, long newDemand, Workload use) {
        return new PlanModel(
                id,
                name,
                footprint,
                cuts,
                oldestRelease,
                minStages,
                hasSource,
                newDemand,
                sessionPositions,
                bytes,
                drafts,
                onDemand,
                architecture,
                experts,
                newAbsence,
                use);
    }
}
