package coop.sahkar.coordinator.cluster;

import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.function.Supplier;

/**
 * Whether another coordinator should lead. A leader plans with the workers that report to it. One
 * that moved, or that is cut off from them, would take them for lost, whatever they serve.
 */
final class LeaderTransferPolicy {
    /** Workers find a coordinator within seconds of its start. */
    static final int PATIENT_LOOKS = 5;

    /** So many times more must reach another: two never hand the lead to and fro. */
    private static final int TIMES_MORE = 2;

    private int looks;

    /**
     * The leader looks once more.
     *
     * @param here workers that are attached to it
     * @param known workers of the pool
     * @param others how many are attached to each of the others, by id; asked for only if it
     *     matters
     * @return who should lead instead
     */
    Optional<String> look(int here, int known, Supplier<SortedMap<String, Integer>> others) {
        if (!fewer(here, known)) {
            looks = 0;
            return Optional.empty();
        }
        looks++;
        if (looks % PATIENT_LOOKS != 0) {
            return Optional.empty();
        }
        return others.get().entrySet().stream()
                .filter(other -> fewer(here, other.getValue()))
                .max(Comparator.comparingInt(Map.Entry::getValue))
                .map(Map.Entry::getKey);
    }

    private static boolean fewer(int here, int there) {
        return there > 0 && here * TIMES_MORE < there;
    }
}
