/** Collects the pool's totals and events for the replicated state, and reads them from it. */
@NullMarked
package coop.sahkar.coordinator.dashboard;

import org.jspecify.annotations.NullMarked;
