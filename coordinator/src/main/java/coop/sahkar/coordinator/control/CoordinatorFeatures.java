package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.proto.v1.CoordinatorFeature;
import coop.sahkar.proto.v1.CoordinatorStatus;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Announces this coordinator's features, and reads those of all coordinators. They are one entry in
 * {@link CoordinatorRecord#settings}, which older releases store and ignore. Thread-safe.
 */
public final class CoordinatorFeatures {
    private static final String FEATURES = "features";
    private static final String PUBLIC_ADDRESS = "public-address";

    private final Set<CoordinatorFeature> features = EnumSet.noneOf(CoordinatorFeature.class);
    private Runnable announcement = () -> {};

    /** Passes the settings and features to the announcer, now and after each new feature. */
    public synchronized void announce(
            SortedMap<String, String> settings, Consumer<SortedMap<String, String>> announcer) {
        announcement = () -> announcer.accept(withFeatures(settings));
        announcement.run();
    }

    public synchronized void add(CoordinatorFeature feature) {
        if (features.add(feature)) {
            announcement.run();
        }
    }

    private SortedMap<String, String> withFeatures(SortedMap<String, String> settings) {
        SortedMap<String, String> all = new TreeMap<>(settings);
        if (!features.isEmpty()) {
            all.put(FEATURES, features.stream().map(Enum::name).collect(Collectors.joining(",")));
        }
        return all;
    }

    /** Returns the ids of the coordinators that have announced a feature, sorted. */
    public static List<String> idsWith(Cluster cluster, CoordinatorFeature feature) {
        return cluster.coordinators().values().stream()
                .filter(coordinator -> featuresOf(coordinator).contains(feature))
                .map(CoordinatorRecord::id)
                .toList();
    }

    public static List<CoordinatorStatus> statuses(Cluster cluster) {
        return cluster.coordinators().values().stream().map(CoordinatorFeatures::status).toList();
    }

    private static CoordinatorStatus status(CoordinatorRecord coordinator) {
        return CoordinatorStatus.newBuilder()
                .setId(coordinator.id())
                .setGateway(coordinator.gateway())
                .setPublicAddress(coordinator.settings().getOrDefault(PUBLIC_ADDRESS, "").strip())
                .addAllFeatures(featuresOf(coordinator))
                .build();
    }

    private static List<CoordinatorFeature> featuresOf(CoordinatorRecord coordinator) {
        List<String> names =
                List.of(coordinator.settings().getOrDefault(FEATURES, "").split(",", -1));
        return Stream.of(CoordinatorFeature.values())
                .filter(feature -> names.contains(feature.name()))
                .toList();
    }
}
