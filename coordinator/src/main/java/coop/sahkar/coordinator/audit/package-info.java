/**
 * Detects workers that compute wrong results. Witnesses recompute single layers of a worker's
 * shards.
 */
@NullMarked
package coop.sahkar.coordinator.audit;

import org.jspecify.annotations.NullMarked;
