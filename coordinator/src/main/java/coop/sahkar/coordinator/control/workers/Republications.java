package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import java.util.Map;
import java.util.TreeMap;

/**
 * Notices that models are published again, which asks workers to verify their files. Soft state.
 * Not thread-safe.
 */
final class Republications {
    /** A worker that connects within this time is asked too. */
    private static final long REMEMBER_MILLIS = 60 * 60_000;

    private Map<String, ModelRecord> seen = Map.of();
    private final Map<String, Long> atMillis = new TreeMap<>();

    /** Returns the Unix times of the recent ones, by model id. */
    Map<String, Long> observe(PoolState state, long unixMillis) {
        for (ModelRecord model : state.models().values()) {
            if (model.isRepublishedSince(seen.getOrDefault(model.id(), model))) {
                atMillis.put(model.id(), unixMillis);
            }
        }
        seen = state.models();
        atMillis.values().removeIf(at -> unixMillis - at > REMEMBER_MILLIS);
        return atMillis;
    }
}
