package coop.sahkar.coordinator.cluster;

import java.util.UUID;
import java.util.random.RandomGenerator;

/**
 * The ids of recovered Raft groups. A recovery starts a new group, whose servers reject the former
 * members' requests. Its id keeps the upper half of the old one and increases the lower half, so
 * that a former member can tell from the id alone that its group was replaced.
 */
public final class GroupIds {
    private GroupIds() {}

    /** Returns a new id. The step is random, so that two recoveries never share a group. */
    public static UUID successorOf(UUID group, RandomGenerator random) {
        long step = random.nextInt(1, Integer.MAX_VALUE);
        return new UUID(group.getMostSignificantBits(), group.getLeastSignificantBits() + step);
    }

    /** True if one or more recoveries lead from {@code old} to {@code group}. */
    static boolean replaces(UUID group, UUID old) {
        return group.getMostSignificantBits() == old.getMostSignificantBits()
                && group.getLeastSignificantBits() - old.getLeastSignificantBits() > 0;
    }
}
