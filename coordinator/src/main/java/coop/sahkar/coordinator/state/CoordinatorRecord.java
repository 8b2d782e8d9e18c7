package coop.sahkar.coordinator.state;

/**
 * What a coordinator announces about itself.
 *
 * @param id its id
 * @param gateway its {@code host:port} for workers, clients and other coordinators; empty if it has
 *     none
 * @param supportedLevel the highest {@link FeatureLevel} it supports
 * @param ticketKeyId the id of the key it signs session tickets with
 */
public record CoordinatorRecord(
        String id, String gateway, int supportedLevel, String ticketKeyId) {}
