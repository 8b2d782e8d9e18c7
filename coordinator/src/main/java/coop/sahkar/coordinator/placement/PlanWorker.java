package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.LlamaRelease;
import java.util.List;

/**
 * A worker as input to the planner.
 *
 * @param id the worker's id
 * @param memoryBytes the host memory it contributes
 * @param bytesPerSecond decode throughput from host memory, in weight bytes; 0 if not reported
 * @param release its llama.cpp release
 * @param serving the shards it serves now
 * @param failed shards it recently failed to download or load
 * @param reporting whether it is reporting; a briefly disconnected worker is assumed to serve its
 *     assigned shards
 * @param onDisk the shards on its disk, which it can load and others can download
 * @param diskBytes its disk capacity for shards, including those stored; 0 if not reported
 * @param gpus the GPU memory it contributes in addition
 * @param traits its capabilities and its schedule
 */
public record PlanWorker(
        String id,
        long memoryBytes,
        long bytesPerSecond,
        LlamaRelease release,
        List<AssignedShard> serving,
        List<AssignedShard> failed,
        boolean reporting,
        List<HeldShard> onDisk,
        long diskBytes,
        GpuMemory gpus,
        WorkerTraits traits) {
    /** llama.cpp pads a KV cache up to a multiple of at most this many cells. */
    private static final int KV_CELL_PADDING = 256;

    public PlanWorker {
        onDisk = List.copyOf(onDisk);
        serving = List.copyOf(serving);
        failed = List.copyOf(failed);
    }

    /** Creates a single-stage worker that serves nothing yet. */
    public PlanWorker(String id, long memoryBytes, long bytesPerSecond, LlamaRelease release) {
        this(
                id,
                memoryBytes,
                bytesPerSecond,
                release,
                List.of(),
                List.of(),
                true,
                List.of(),
                0,
                GpuMemory.NONE,
                WorkerTraits.NONE);
    }

    /** Returns a copy that serves these shards. */
    public PlanWorker serving(List<AssignedShard> shards) {
        return with(shards, failed, onDisk, gpus, traits);
    }

    /** True if it serves this shard with this KV cache size. */
    boolean serves(AssignedShard wanted) {
        for (AssignedShard shard : serving) {
            int extraCells = shard.kvCells() - wanted.kvCells();
            if (shard.modelId().equals(wanted.modelId())
                    && shard.span().equals(wanted.span())
                    && extraCells >= 0
                    && extraCells < KV_CELL_PADDING) {
                return true;
            }
        }
        return false;
    }

    PlanWorker withoutFailures() {
        return with(serving, List.of(), onDisk, gpus, traits);
    }

    /** Returns a copy that has only its disk. It counts as reporting, so that it keeps no shard. */
    PlanWorker lendingNothing() {
        return new PlanWorker(
                id,
                0,
                bytesPerSecond,
                release,
                List.of(),
                List.of(),
                true,
                onDisk,
                diskBytes,
                GpuMemory.NONE,
                traits);
    }

    /** Returns a copy whose speeds are divided by this factor. */
    PlanWorker slowedBy(double factor) {
        return new PlanWorker(
                id,
                memoryBytes,
                divide(bytesPerSecond, factor),
                release,
                serving,
                failed,
                reporting,
                onDisk,
                diskBytes,
                new GpuMemory(gpus.bytes(), divide(gpus.bytesPerSecond(), factor)),
                traits);
    }

    /** An unknown speed stays 0, and a known one above it. */
    private static long divide(long speed, double factor) {
        return (long) Math.ceil(speed / factor);
    }

    public PlanWorker withOnDisk(List<HeldShard> stored) {
        return with(serving, failed, stored, gpus, traits);
    }

    public PlanWorker withGpus(GpuMemory newGpus) {
        return with(serving, failed, onDisk, newGpus, traits);
    }

    public PlanWorker withTraits(WorkerTraits newTraits) {
        return with(serving, failed, onDisk, gpus, newTraits);
    }

    private PlanWorker with(
            List<AssignedShard> newServing,
            List<AssignedShard> newFailed,
            List<HeldShard> newOnDisk,
            GpuMemory newGpus,
            WorkerTraits newTraits) {
        return new PlanWorker(
                id,
                memoryBytes,
                bytesPerSecond,
                release,
                newServing,
                newFailed,
                reporting,
                newOnDisk,
                diskBytes,
                newGpus,
                newTraits);
    }
}
