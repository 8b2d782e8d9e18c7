/**
 * Serialization of commands, snapshots and manifests. No other coordinator package knows their
 * schema.
 */
@NullMarked
package coop.sahkar.coordinator.log;

import org.jspecify.annotations.NullMarked;
