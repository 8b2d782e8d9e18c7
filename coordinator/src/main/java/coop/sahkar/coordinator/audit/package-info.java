/**
 * Detects workers that compute wrong results. Witnesses recompute single layers of a worker's
 * shards; for older workers, the outputs of routes with and without them are compared.
 */
@NullMarked
package coop.sahkar.coordinator.audit;

import org.jspecify.annotations.NullMarked;
