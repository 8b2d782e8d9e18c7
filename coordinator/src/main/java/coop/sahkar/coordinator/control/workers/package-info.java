/** The workers' control streams. */
@NullMarked
package coop.sahkar.coordinator.control.workers;

import org.jspecify.annotations.NullMarked;
