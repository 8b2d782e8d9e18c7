/**
 * Per-minute and daily account limits. The leader keeps the counters in memory and the other
 * coordinators query it. The windows have no clock; time is passed in.
 */
@NullMarked
package coop.sahkar.coordinator.limits;

import org.jspecify.annotations.NullMarked;
