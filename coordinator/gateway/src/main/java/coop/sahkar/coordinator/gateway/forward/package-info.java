/** Forwards requests to the coordinator that the access table names. */
@NullMarked
package coop.sahkar.coordinator.gateway.forward;

import org.jspecify.annotations.NullMarked;
