/** Downloads tensors from workers, publishers and web servers. */
@NullMarked
package coop.sahkar.worker.store.fetch;

import org.jspecify.annotations.NullMarked;
