package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.LlamaRelease;
import java.util.List;

/**
 * A worker as the planner sees it.
 *
 * @param id its id
 * @param memoryBytes memory of the machine that it lends
 * @param bytesPerSecond weight bytes it passes per second in decode where they lie there; 0 when it
 *     did not say
 * @param release what its llama.cpp can load
 * @param serving the shards it serves now
 * @param failed shards it could not fetch or load lately
 * @param heard whether it reports what it serves; of one that may be back in a moment that is taken
 *     to be what it should
 * @param severalStages whether it can be several stages of a route of such workers
 * @param held what lies on its disk, so that it and others can have it
 * @param diskBytes bytes of shards that its disk can take, those included; 0 when it did not say
 * @param cards memory of graphics cards that it lends besides
 */
public record PlanWorker(
        String id,
        long memoryBytes,
        long bytesPerSecond,
        LlamaRelease release,
        List<AssignedShard> serving,
        List<AssignedShard> failed,
        boolean heard,
        boolean severalStages,
        List<HeldShard> held,
        long diskBytes,
        GpuMemory cards) {
    public PlanWorker {
        held = List.copyOf(held);
        serving = List.copyOf(serving);
        failed = List.copyOf(failed);
    }

    /** A worker that can only be one stage of a route. */
    public PlanWorker(
            String id,
            long memoryBytes,
            long bytesPerSecond,
            LlamaRelease release,
            List<AssignedShard> serving,
            List<AssignedShard> failed,
            boolean heard) {
        this(
                id,
                memoryBytes,
                bytesPerSecond,
                release,
                serving,
                failed,
                heard,
                false,
                List.of(),
                0,
                GpuMemory.NONE);
    }

    /** The same, serving nothing yet. */
    public PlanWorker(String id, long memoryBytes, long bytesPerSecond, LlamaRelease release) {
        this(id, memoryBytes, bytesPerSecond, release, List.of(), List.of(), true);
    }

    /** The same, serving these. */
    public PlanWorker serving(List<AssignedShard> shards) {
        return with(shards, failed, severalStages, held, cards);
    }

    /** The same, with no failures held against it. */
    PlanWorker forgiven() {
        return with(serving, List.of(), severalStages, held, cards);
    }

    /** The same, able to be several stages of a route. */
    public PlanWorker inSeveralStages() {
        return with(serving, failed, true, held, cards);
    }

    /** The same, with this on its disk. */
    public PlanWorker holding(List<HeldShard> onDisk) {
        return with(serving, failed, severalStages, onDisk, cards);
    }

    /** The same, with these graphics cards. */
    public PlanWorker on(GpuMemory otherCards) {
        return with(serving, failed, severalStages, held, otherCards);
    }

    private PlanWorker with(
            List<AssignedShard> nowServing,
            List<AssignedShard> nowFailed,
            boolean several,
            List<HeldShard> nowHeld,
            GpuMemory nowCards) {
        return new PlanWorker(
                id,
                memoryBytes,
                bytesPerSecond,
                release,
                nowServing,
                nowFailed,
                heard,
                several,
                nowHeld,
                diskBytes,
                nowCards);
    }
}
