package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.common.AddressScope;
import org.jspecify.annotations.Nullable;

/**
 * A publisher that serves a model through this coordinator's relay.
 *
 * @param id the publisher's target id in the relay
 * @param endpoint the publisher's own {@code host:port}
 * @param origin where the publisher connected from
 * @param verifiedScope the scope in which the endpoint is reachable; null if the probe failed
 */
record PublisherOffer(
        String id,
        String modelId,
        String endpoint,
        PeerOrigin origin,
        @Nullable AddressScope verifiedScope) {

    /** True if a worker should try the publisher's own endpoint before the relay. */
    boolean isDirectFor(PeerOrigin worker) {
        if (verifiedScope != null && verifiedScope.covers(worker.scope())) {
            return true;
        }
        boolean behindSameRouter =
                origin.scope() != AddressScope.MACHINE && origin.address().equals(worker.address());
        return behindSameRouter && AddressScope.ofEndpoint(endpoint).covers(AddressScope.NETWORK);
    }
}
