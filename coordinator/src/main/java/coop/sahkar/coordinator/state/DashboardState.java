package coop.sahkar.coordinator.state;

import coop.sahkar.governance.ledger.ActivityHistory;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The history and labels that every coordinator shows for the pool. Placement and routing never
 * read it.
 *
 * @param pseudonymKey the secret HMAC key of the labels that visitors see instead of names; empty
 *     before {@link FeatureLevel#DASHBOARD}
 * @param activity the sum of all coordinators' activity
 * @param events the last {@link #MAX_EVENTS} at most, newest first
 * @param workers the last recorded state of registered workers, by id
 * @param histories by the id of a registered worker; empty before {@link FeatureLevel#DONORS}
 */
public record DashboardState(
        Encoded pseudonymKey,
        ActivityHistory activity,
        List<PoolEvent> events,
        SortedMap<String, WorkerState> workers,
        SortedMap<String, MachineHistory> histories) {
    public static final DashboardState EMPTY =
            new DashboardState(
                    new Encoded(new byte[0]),
                    ActivityHistory.EMPTY,
                    List.of(),
                    new TreeMap<>(),
                    new TreeMap<>());

    public static final int MAX_EVENTS = 40;

    /**
     * A worker's state.
     *
     * @param lastEvent the event that led to it
     * @param sinceMillis the Unix time since which the worker is online or offline; 0 if unknown
     */
    public record WorkerState(PoolEvent.Type lastEvent, long sinceMillis) {
        private static final WorkerState NEVER_SEEN = new WorkerState(PoolEvent.Type.LEFT, 0);

        public boolean isOnline() {
            return lastEvent == PoolEvent.Type.JOINED || lastEvent == PoolEvent.Type.LEAVING;
        }
    }

    public DashboardState {
        events = List.copyOf(events);
        workers = Collections.unmodifiableSortedMap(new TreeMap<>(workers));
        histories = Collections.unmodifiableSortedMap(new TreeMap<>(histories));
    }

    /** Returns a worker's state; one without events is offline. */
    public WorkerState worker(String id) {
        return workers.getOrDefault(id, WorkerState.NEVER_SEEN);
    }

    public DashboardState withPseudonymKey(Encoded key) {
        return new DashboardState(key, activity, events, workers, histories);
    }

    public DashboardState plus(ActivityHistory recent) {
        return new DashboardState(pseudonymKey, activity.plus(recent), events, workers, histories);
    }

    public DashboardState withHistories(SortedMap<String, MachineHistory> next) {
        return new DashboardState(pseudonymKey, activity, events, workers, next);
    }

    /** True if the time of the workers that are online is due to be counted. */
    public boolean isCountDue(long unixMillis) {
        return workers.entrySet().stream()
                .filter(worker -> worker.getValue().isOnline())
                .anyMatch(worker -> {
                    MachineHistory history = histories.get(worker.getKey());
                    return history == null
                            || Math.abs(unixMillis - history.countedAtMillis())
                                    >= MachineHistory.COUNT_INTERVAL_MILLIS;
                });
    }
}
