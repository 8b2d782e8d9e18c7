/**
 * Meters generations and posts the sums to the ledger in idempotent batches. Workers' claims are
 * not trusted: only tokens that passed through the coordinator and routes that a coordinator signed
 * are counted.
 */
@NullMarked
package coop.sahkar.coordinator.usage;

import org.jspecify.annotations.NullMarked;
