/** JSON access, limits, timeouts and errors that all gateway packages use. */
@NullMarked
package coop.sahkar.coordinator.gateway.core;

import org.jspecify.annotations.NullMarked;
