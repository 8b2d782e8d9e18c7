package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.liveness.PoolScale;
import coop.sahkar.coordinator.placement.PlacementController;

/**
 * Decides whether to delay the empty first assignment of a newly admitted worker. A worker that
 * outlasted its lease returns with shards that the current placement no longer gives it, but that
 * the next one probably will. The delay lets it keep them until that placement can be adopted.
 * Pure.
 */
public final class FirstAssignment {
    /** Enough time to plan and adopt a placement. */
    public static final int DELAY_MILLIS = 2 * PlacementController.MAX_DEBOUNCE_MILLIS;

    /** The scans from a worker's first report to the placement that includes it, with a margin. */
    private static final int SCANS = 4;

    private FirstAssignment() {}

    /** Returns how much longer the delay is in a large pool. */
    static long extraMillis(PoolScale scale) {
        return SCANS * scale.scanMillis();
    }

    /**
     * Returns whether a first assignment should be delayed.
     *
     * @param empty whether it assigns no shards
     * @param sinceAdmissionMillis the time since the worker was admitted
     */
    public static boolean shouldDelay(boolean empty, long sinceAdmissionMillis) {
        return empty && sinceAdmissionMillis < DELAY_MILLIS;
    }
}
