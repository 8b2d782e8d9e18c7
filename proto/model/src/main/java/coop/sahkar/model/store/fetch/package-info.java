/** Downloads tensors from workers, publishers and web servers. */
@NullMarked
package coop.sahkar.model.store.fetch;

import org.jspecify.annotations.NullMarked;
