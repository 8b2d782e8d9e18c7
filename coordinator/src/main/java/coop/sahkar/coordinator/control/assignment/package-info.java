/** What a worker is told to hold, and the wire forms of its reports. */
@NullMarked
package coop.sahkar.coordinator.control.assignment;

import org.jspecify.annotations.NullMarked;
