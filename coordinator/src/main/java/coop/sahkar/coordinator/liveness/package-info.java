/** Worker liveness, load and latencies. Soft state: kept in memory, never replicated. */
@NullMarked
package coop.sahkar.coordinator.liveness;

import org.jspecify.annotations.NullMarked;
