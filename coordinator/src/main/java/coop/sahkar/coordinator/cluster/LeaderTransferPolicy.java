package coop.sahkar.coordinator.cluster;

import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.function.Supplier;

/**
 * Decides whether to transfer leadership. The leader plans placement with the workers that report
 * to it, so a leader that has moved or is partitioned from them would consider them lost, even
 * though they still serve.
 */
final class LeaderTransferPolicy {
    /** Workers find a coordinator within seconds of its start. */
    static final int GRACE_TICKS = 5;

    /**
     * The other coordinator must have more than this many times the workers, so that leadership
     * cannot oscillate.
     */
    private static final int HYSTERESIS_FACTOR = 2;

    private int ticks;

    /**
     * Runs one check on the leader.
     *
     * @param attached the number of workers attached to the leader
     * @param registered the number of workers registered in the pool
     * @param others supplies the attached workers per other coordinator; only called when needed
     * @return the id of the coordinator that should lead instead, if any
     */
    Optional<String> tick(
            int attached, int registered, Supplier<SortedMap<String, Integer>> others) {
        if (!isFarFewer(attached, registered)) {
            ticks = 0;
            return Optional.empty();
        }
        ticks++;
        if (ticks % GRACE_TICKS != 0) {
            return Optional.empty();
        }
        return others.get().entrySet().stream()
                .filter(other -> isFarFewer(attached, other.getValue()))
                .max(Comparator.comparingInt(Map.Entry::getValue))
                .map(Map.Entry::getKey);
    }

    private static boolean isFarFewer(int attached, int reference) {
        return reference > 0 && attached * HYSTERESIS_FACTOR < reference;
    }
}
