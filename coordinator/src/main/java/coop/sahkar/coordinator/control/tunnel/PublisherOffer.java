package coop.sahkar.coordinator.control.tunnel;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.coordinator.control.PeerOrigin;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A publisher that serves a model through this coordinator's relay.
 *
 * @param id the publisher's target id in the relay
 * @param endpoint the publisher's own {@code host:port}
 * @param origin where the publisher connected from
 * @param verified where this coordinator has reached it; null if the probe failed
 */
record PublisherOffer(
        String id,
        String modelId,
        String endpoint,
        PeerOrigin origin,
        @Nullable DirectEndpoint verified) {

    /** Returns the publisher's own endpoint, if a worker should try that before the relay. */
    Optional<String> endpointFor(PeerOrigin worker) {
        if (verified != null && verified.scope().covers(worker.scope())) {
            return Optional.of(verified.endpoint());
        }
        boolean behindSameRouter =
                origin.scope() != AddressScope.MACHINE && origin.sharesAddressWith(worker);
        return Optional.of(endpoint)
                .filter(own ->
                        behindSameRouter
                                && AddressScope.ofEndpoint(own).covers(AddressScope.NETWORK));
    }
}
