package coop.sahkar.coordinator.state;

import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Replicated information about the coordinators. Voting membership is in Raft's own configuration,
 * not here.
 *
 * @param coordinators by id
 * @param level the {@link FeatureLevel} that log entries may require
 * @param restore the most recent restore from a backup
 */
public record Cluster(
        SortedMap<String, CoordinatorRecord> coordinators, int level, Restore restore) {
    /** The value for a new pool. */
    public static final Cluster EMPTY =
            new Cluster(new TreeMap<>(), FeatureLevel.NONE, Restore.NONE);

    public Cluster {
        coordinators = Collections.unmodifiableSortedMap(new TreeMap<>(coordinators));
    }

    /** Whether the pool has reached {@link FeatureLevel#MEMBER_RIGHTS}. */
    public boolean hasMemberRights() {
        return level >= FeatureLevel.MEMBER_RIGHTS;
    }

    /** Whether the pool has reached {@link FeatureLevel#GUESTS}. */
    public boolean managesGuests() {
        return level >= FeatureLevel.GUESTS;
    }

    /** See {@link FeatureLevel#ACCOUNT_SAFETY}. */
    public boolean hasAccountSafety() {
        return level >= FeatureLevel.ACCOUNT_SAFETY;
    }

    /** See {@link FeatureLevel#REPLAYS}. */
    public boolean replaysResponses() {
        return level >= FeatureLevel.REPLAYS;
    }

    /** Returns the announced gateway addresses, in order of coordinator id. */
    public List<String> gateways() {
        return coordinators.values().stream()
                .map(CoordinatorRecord::gateway)
                .filter(gateway -> !gateway.isEmpty())
                .toList();
    }

    /** Returns the announced gateway addresses of the other coordinators, by id. */
    public SortedMap<String, String> gatewaysExcept(String id) {
        SortedMap<String, String> others = new TreeMap<>();
        coordinators.forEach((other, record) -> {
            if (!other.equals(id) && !record.gateway().isEmpty()) {
                others.put(other, record.gateway());
            }
        });
        return others;
    }

    /** Returns the highest feature level that all coordinators support. */
    public int commonLevel() {
        return coordinators.values().stream()
                .mapToInt(CoordinatorRecord::supportedLevel)
                .min()
                .orElse(FeatureLevel.NONE);
    }
}
