package coop.sahkar.coordinator.state;

import java.util.Collections;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * What a coordinator announces about itself.
 *
 * @param id its id
 * @param gateway its {@code host:port} for workers, clients and other coordinators; empty if it has
 *     none
 * @param supportedLevel the highest {@link FeatureLevel} it supports
 * @param ticketKeyId the id of the key it signs session tickets with
 * @param settings its saved address settings, by file name, which a restore writes again; and its
 *     features
 */
public record CoordinatorRecord(
        String id,
        String gateway,
        int supportedLevel,
        String ticketKeyId,
        SortedMap<String, String> settings) {
    public CoordinatorRecord {
        settings = Collections.unmodifiableSortedMap(new TreeMap<>(settings));
    }

    /** Creates a record without settings. */
    public CoordinatorRecord(String id, String gateway, int supportedLevel, String ticketKeyId) {
        this(id, gateway, supportedLevel, ticketKeyId, new TreeMap<>());
    }
}
