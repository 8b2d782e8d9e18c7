/** The status of the pool and of its coordinators. */
@NullMarked
package coop.sahkar.coordinator.control.status;

import org.jspecify.annotations.NullMarked;
