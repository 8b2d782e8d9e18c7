package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.SealedTicket;

/**
 * The route selected for one session.
 *
 * @param ticket the signed authorization to use it, which lists its stages
 */
public record SignedRoute(SealedTicket ticket) {}
