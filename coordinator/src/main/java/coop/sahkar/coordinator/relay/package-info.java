/**
 * Relays connections to workers that cannot accept inbound ones, over streams that those workers
 * opened. The relay does not inspect the data; it only meters, paces and closes connections.
 */
@NullMarked
package coop.sahkar.coordinator.relay;

import org.jspecify.annotations.NullMarked;
