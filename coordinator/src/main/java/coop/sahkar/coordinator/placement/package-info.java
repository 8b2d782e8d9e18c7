/**
 * Decides which worker serves which span: a pure planner, and the loop that proposes its plans to
 * the replicated log.
 */
@NullMarked
package coop.sahkar.coordinator.placement;

import org.jspecify.annotations.NullMarked;
