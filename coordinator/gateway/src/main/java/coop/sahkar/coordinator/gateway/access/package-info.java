/** The access table: every operation of the gateway, and who may call it. */
@NullMarked
package coop.sahkar.coordinator.gateway.access;

import org.jspecify.annotations.NullMarked;
