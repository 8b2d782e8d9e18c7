/** Shard files on disk: writing, verification and the disk budget. */
@NullMarked
package coop.sahkar.model.store.disk;

import org.jspecify.annotations.NullMarked;
