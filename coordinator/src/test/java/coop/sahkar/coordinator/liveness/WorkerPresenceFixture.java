package coop.sahkar.coordinator.liveness;

import java.util.List;
import java.util.Map;

/** Creates a {@link WorkerPresence} with defaults for the fields that a test does not need. */
public final class WorkerPresenceFixture {
    private WorkerPresenceFixture() {}

    public static WorkerPresence of(
            String workerId,
            WorkerPresence.State state,
            long lastHeardMillis,
            List<ShardStatus> shards,
            long generation,
            Map<ShardKey, UnreportedLoad> unreported) {
        return new WorkerPresence(
                workerId,
                state,
                lastHeardMillis,
                shards,
                generation,
                unreported,
                WorkerPresence.Reach.DIRECT,
                "",
                List.of(),
                0,
                GpuMemory.NONE,
                WorkerTraits.NONE);
    }

    public static WorkerPresence of(
            String workerId,
            WorkerPresence.State state,
            long lastHeardMillis,
            List<ShardStatus> shards,
            long generation,
            Map<ShardKey, UnreportedLoad> unreported,
            WorkerPresence.Reach reach,
            String endpoint,
            List<HeldShard> onDisk,
            long diskBytes) {
        return new WorkerPresence(
                workerId,
                state,
                lastHeardMillis,
                shards,
                generation,
                unreported,
                reach,
                endpoint,
                onDisk,
                diskBytes,
                GpuMemory.NONE,
                WorkerTraits.NONE);
    }
}
