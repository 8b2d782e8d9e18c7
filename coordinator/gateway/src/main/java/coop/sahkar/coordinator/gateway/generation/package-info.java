/**
 * Runs a generation on a route: admission, the stream from the head, and resuming after a failure.
 */
@NullMarked
package coop.sahkar.coordinator.gateway.generation;

import org.jspecify.annotations.NullMarked;
