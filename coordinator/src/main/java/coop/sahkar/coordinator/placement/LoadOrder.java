package coop.sahkar.coordinator.placement;

import java.util.List;
import java.util.Set;

/**
 * Which of the models that are not pinned should get memory first. All sets hold model ids.
 *
 * @param models by priority, including the expired ones
 * @param placed those with shards in the active placement
 * @param expired those that are to be unloaded even if memory is free
 * @param hasWaiters whether any of them waits to be loaded
 */
record LoadOrder(List<String> models, Set<String> placed, Set<String> expired, boolean hasWaiters) {

    static final LoadOrder EMPTY = new LoadOrder(List.of(), Set.of(), Set.of(), false);

    /** True if a plan made for another order is still right. Without waiters, nothing gives way. */
    boolean isEquivalent(LoadOrder other) {
        return equals(other) || (!hasWaiters && !other.hasWaiters && expired.equals(other.expired));
    }
}
