package coop.sahkar.coordinator.liveness;

import com.google.common.collect.Sets;
import coop.sahkar.base.ModelFilter;
import coop.sahkar.proto.Capability;
import java.util.Set;

/**
 * What placement and routing must know about a worker besides its memory and shards.
 *
 * @param architectures the model architectures that it has announced
 * @param stopsSoon whether the hours that its donor has set end soon enough to prepare for it
 * @param unloadIdleSeconds how long its donor lets an idle model hold memory; 0 for no limit
 * @param stayMillis about the mean length of its connections; see {@link AvailabilityHistory}
 * @param models the models that its donor allows
 * @param lendsEngine whether it lends an external engine instead of memory
 */
public record WorkerTraits(
        Set<Capability> capabilities,
        Set<String> architectures,
        boolean stopsSoon,
        int unloadIdleSeconds,
        long stayMillis,
        ModelFilter models,
        boolean lendsEngine) {

    /** The stay of a worker that has hardly ever left. */
    public static final long UNLIMITED_STAY = Long.MAX_VALUE;

    private static final long MIN_STEADY_MILLIS = 3 * 60 * 60_000;

    /** A worker with the oldest llama.cpp, or one that has not reported. */
    public static final WorkerTraits NONE = of();

    /** The shortest time before the end of a donor's hours at which the pool prepares for it. */
    public static final int NOTICE_SECONDS = 30 * 60;

    public WorkerTraits {
        capabilities = Sets.immutableEnumSet(capabilities);
        architectures = Set.copyOf(architectures);
    }

    /** Creates the traits of a worker without a record of departures. */
    public WorkerTraits(
            Set<Capability> capabilities,
            Set<String> architectures,
            boolean stopsSoon,
            int unloadIdleSeconds) {
        this(
                capabilities,
                architectures,
                stopsSoon,
                unloadIdleSeconds,
                UNLIMITED_STAY,
                ModelFilter.ALL,
                false);
    }

    /** Returns the traits of a worker without a schedule or a list of architectures. */
    public static WorkerTraits of(Capability... capabilities) {
        return new WorkerTraits(Set.of(capabilities), Set.of(), false, 0);
    }

    public boolean has(Capability capability) {
        return capabilities.contains(capability);
    }

    public WorkerTraits withSchedule(boolean newStopsSoon, int newUnloadIdleSeconds) {
        return new WorkerTraits(
                capabilities,
                architectures,
                newStopsSoon,
                newUnloadIdleSeconds,
                stayMillis,
                models,
                lendsEngine);
    }

    public WorkerTraits withStay(long millis) {
        return new WorkerTraits(
                capabilities,
                architectures,
                stopsSoon,
                unloadIdleSeconds,
                millis,
                models,
                lendsEngine);
    }

    public WorkerTraits withModels(ModelFilter filter) {
        return new WorkerTraits(
                capabilities,
                architectures,
                stopsSoon,
                unloadIdleSeconds,
                stayMillis,
                filter,
                lendsEngine);
    }

    public WorkerTraits withEngine(boolean lends) {
        return new WorkerTraits(
                capabilities,
                architectures,
                stopsSoon,
                unloadIdleSeconds,
                stayMillis,
                models,
                lends);
    }

    /** True if its connections last long enough for a stage of a primary chain. */
    public boolean isSteady() {
        return stayMillis >= MIN_STEADY_MILLIS;
    }
}
