/** Which models fit into the memory that donors lend, and views of a pool's status. Pure. */
@NullMarked
package coop.sahkar.model.capacity;

import org.jspecify.annotations.NullMarked;
