package coop.sahkar.worker.ring;

import coop.sahkar.proto.v1.LinkKind;

/**
 * How a link reaches its peer.
 *
 * @param roundTripNanos 0 if it has not been measured
 */
public record LinkStatus(LinkKind kind, long roundTripNanos) {}
