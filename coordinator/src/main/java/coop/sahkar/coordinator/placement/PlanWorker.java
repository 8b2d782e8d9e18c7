package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.cost.Correction;
import coop.sahkar.coordinator.cost.Hardware;
import coop.sahkar.coordinator.liveness.GpuMemory;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.AssignedShard;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.stream.Stream;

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
 * @param corrections what was measured of its speed, by model id
 * @param reservedBytes the memory it contributes in addition, which another {@link Planner} uses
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
        WorkerTraits traits,
        SortedMap<String, Correction> corrections,
        long reservedBytes) {
    /** llama.cpp pads a KV cache up to a multiple of at most this many cells. */
    private static final int KV_CELL_PADDING = 256;

    public PlanWorker {
        onDisk = List.copyOf(onDisk);
        serving = List.copyOf(serving);
        failed = List.copyOf(failed);
    }

    /** Creates a worker without reserved memory. */
    public PlanWorker(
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
            WorkerTraits traits,
            SortedMap<String, Correction> corrections) {
        this(
                id,
                memoryBytes,
                bytesPerSecond,
                release,
                serving,
                failed,
                reporting,
                onDisk,
                diskBytes,
                gpus,
                traits,
                corrections,
                0);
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
                WorkerTraits.NONE,
                Collections.emptySortedMap());
    }

    /** Returns a copy that serves these shards. */
    public PlanWorker serving(List<AssignedShard> shards) {
        return with(shards, onDisk, gpus, traits, corrections);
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

    long lentBytes() {
        return memoryBytes + gpus.bytes();
    }

    Hardware hardware() {
        KvMode mode = KvMode.usualFor(traits::has);
        return new Hardware(
                lentBytes() + reservedBytes,
                gpus.bytes(),
                bytesPerSecond,
                gpus.bytesPerSecond(),
                mode);
    }

    /** Returns the correction for a model; without one, that for another. */
    Correction correction(String modelId) {
        return corrections.isEmpty()
                ? Correction.NONE
                : corrections.getOrDefault(modelId, corrections.firstEntry().getValue());
    }

    /** Returns the memory that a shard takes on it. */
    long memoryFor(ModelFootprint model, Span span, int kvCells) {
        KvMode mode =
                model.modeFor(
                        span, kvCells, lentBytes() + reservedBytes, KvMode.usualFor(traits::has));
        return model.memoryBytes(span, kvCells, mode);
    }

    /** True unless it is known to lack the capability. */
    boolean mayHave(Capability capability) {
        return !reporting || traits.has(capability);
    }

    /** Returns the shards that it serves or has on disk. */
    Stream<HeldShard> files() {
        return Stream.concat(
                onDisk.stream(), serving.stream().map(s -> new HeldShard(s.modelId(), s.span())));
    }

    boolean stores(HeldShard file) {
        return files().anyMatch(file::equals);
    }

    boolean diskHolds(long bytes) {
        return diskBytes == 0 || bytes <= diskBytes;
    }

    /**
     * Returns a copy with less memory and disk space. Shards fill a GPU in the order of their
     * loads, so a worker that reserves part of its GPU offers only the rest of that.
     */
    PlanWorker reserve(long bytes, long storedBytes) {
        long host = bytes > 0 && gpus.bytes() > 0 ? 0 : Math.max(0, memoryBytes - bytes);
        GpuMemory gpu = new GpuMemory(Math.max(0, gpus.bytes() - bytes), gpus.bytesPerSecond());
        long disk = diskBytes == 0 ? 0 : Math.max(1, diskBytes - storedBytes);
        return new PlanWorker(
                id,
                host,
                bytesPerSecond,
                release,
                serving,
                failed,
                reporting,
                onDisk,
                disk,
                gpu,
                traits,
                corrections,
                reservedBytes + lentBytes() - host - gpu.bytes());
    }

    PlanWorker withCorrections(SortedMap<String, Correction> measured) {
        return with(serving, onDisk, gpus, traits, measured);
    }

    public PlanWorker withOnDisk(List<HeldShard> stored) {
        return with(serving, stored, gpus, traits, corrections);
    }

    public PlanWorker withGpus(GpuMemory newGpus) {
        return with(serving, onDisk, newGpus, traits, corrections);
    }

    public PlanWorker withTraits(WorkerTraits newTraits) {
        return with(serving, onDisk, gpus, newTraits, corrections);
    }

    private PlanWorker with(
            List<AssignedShard> newServing,
            List<HeldShard> newOnDisk,
            GpuMemory newGpus,
            WorkerTraits newTraits,
            SortedMap<String, Correction> newCorrections) {
        return new PlanWorker(
                id,
                memoryBytes,
                bytesPerSecond,
                release,
                newServing,
                failed,
                reporting,
                newOnDisk,
                diskBytes,
                newGpus,
                newTraits,
                newCorrections,
                reservedBytes);
    }
}
