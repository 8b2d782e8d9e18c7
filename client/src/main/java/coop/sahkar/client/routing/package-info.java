/**
 * Provider selection. {@link coop.sahkar.client.routing.Router} is a pure function of immutable
 * values; time and randomness are arguments. This package has no threads, sockets or clocks.
 */
@NullMarked
package coop.sahkar.client.routing;

import org.jspecify.annotations.NullMarked;
