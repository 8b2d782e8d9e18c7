/**
 * Shard storage on local disk. Shards are downloaded tensor by tensor from any available source,
 * verified against the manifest before use, kept within a size limit and served to other workers.
 */
@NullMarked
package coop.sahkar.model.store;

import org.jspecify.annotations.NullMarked;
