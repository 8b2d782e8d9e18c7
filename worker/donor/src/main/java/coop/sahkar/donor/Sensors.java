package coop.sahkar.donor;

import coop.sahkar.worker.agent.config.MemoryUse;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalDouble;

/**
 * What the donor's machine is doing. Except for its memory, it is read only if a limit needs it.
 */
public interface Sensors {
    /** The time since the last keyboard or mouse input; empty if it cannot be read. */
    Optional<Duration> inputIdleTime();

    /** The share of all processors that other programs have used since the last call, 0 to 1. */
    double otherCpuLoad();

    /**
     * The utilization of the busiest GPU, including this worker's part, 0 to 1; empty if a GPU's
     * cannot be read.
     */
    OptionalDouble gpuLoad();

    boolean isOnBattery();

    MemoryUse memory();
}
