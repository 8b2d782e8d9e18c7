package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.state.PoolState;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;

/** Creates a {@link PlacementSnapshot} with defaults for the fields that a test does not need. */
public final class PlacementSnapshotFixture {
    private PlacementSnapshotFixture() {}

    public static PlacementSnapshot of(
            PoolState state,
            SortedMap<String, WorkerPresence> presence,
            SortedSet<String> modelsWithoutSource,
            boolean isLeader,
            long nowMillis) {
        return new PlacementSnapshot(
                state,
                presence,
                modelsWithoutSource,
                isLeader,
                nowMillis,
                Distances.NONE,
                nowMillis,
                new TreeSet<>(),
                _ -> 0);
    }
}
