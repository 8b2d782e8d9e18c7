/**
 * Detects workers that compute wrong results, whether from faulty memory or on purpose. The same
 * prompt is sent, like any user request, to routes with and without one worker, and the outputs are
 * compared. The cause cannot be determined from outside, and does not matter.
 */
@NullMarked
package coop.sahkar.coordinator.audit;

import org.jspecify.annotations.NullMarked;
