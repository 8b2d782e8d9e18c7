/** The control plane's gRPC services for workers, publishers and status queries. */
@NullMarked
package coop.sahkar.coordinator.control;

import org.jspecify.annotations.NullMarked;
