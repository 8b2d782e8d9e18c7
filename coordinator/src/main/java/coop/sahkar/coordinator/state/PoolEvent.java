package coop.sahkar.coordinator.state;

import java.util.List;

/**
 * An entry of the dashboard's event list.
 *
 * @param atMillis Unix time
 * @param workers the ids of the affected workers; empty for a grouped event
 * @param count the number of workers in a grouped event, otherwise 1
 */
public record PoolEvent(long atMillis, Type type, List<String> workers, int count) {
    /** The names appear in JSON and in the Raft log. */
    public enum Type {
        /** A worker came online. */
        JOINED,
        /** A worker went offline. */
        LEFT,
        /** A worker is handing over its shards before it shuts down. */
        LEAVING,
        /** A worker was excluded for computing wrong results. */
        EXCLUDED,
        /** A generation lost workers and continued on others. */
        REPAIRED,
        /** A generation lost workers and failed because there were no replacements. */
        BROKEN_OFF
    }

    public PoolEvent {
        workers = List.copyOf(workers);
    }
}
