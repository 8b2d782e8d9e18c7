/** The relay's gRPC services for workers and publishers. */
@NullMarked
package coop.sahkar.coordinator.control.tunnel;

import org.jspecify.annotations.NullMarked;
