/** Operations on the coordinator's host that operators start from the web UI. */
@NullMarked
package coop.sahkar.coordinator.operator;

import org.jspecify.annotations.NullMarked;
