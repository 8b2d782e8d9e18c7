/** Which models fit into the memory that donors lend. Pure. */
@NullMarked
package coop.sahkar.coordinator.capacity;

import org.jspecify.annotations.NullMarked;
