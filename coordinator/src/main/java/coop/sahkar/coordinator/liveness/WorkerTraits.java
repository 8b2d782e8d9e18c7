package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.Capability;
import java.util.Set;

/**
 * What placement and routing must know about a worker besides its memory and shards.
 *
 * @param architectures the model architectures that it has announced
 * @param stopsSoon whether the hours that its donor has set end soon enough to prepare for it
 * @param unloadIdleSeconds how long its donor lets an idle model hold memory; 0 for no limit
 */
public record WorkerTraits(
        Set<Capability> capabilities,
        Set<String> architectures,
        boolean stopsSoon,
        int unloadIdleSeconds) {

    /** A worker of the oldest release. */
    public static final WorkerTraits NONE = of();

    /** The shortest time before the end of a donor's hours at which the pool prepares for it. */
    public static final int NOTICE_SECONDS = 30 * 60;

    public WorkerTraits {
        capabilities = Set.copyOf(capabilities);
        architectures = Set.copyOf(architectures);
    }

    /** Returns the traits of a worker without a schedule or a list of architectures. */
    public static WorkerTraits of(Capability... capabilities) {
        return new WorkerTraits(Set.of(capabilities), Set.of(), false, 0);
    }

    public boolean has(Capability capability) {
        return capabilities.contains(capability);
    }

    public WorkerTraits withSchedule(boolean newStopsSoon, int newUnloadIdleSeconds) {
        return new WorkerTraits(capabilities, architectures, newStopsSoon, newUnloadIdleSeconds);
    }
}
