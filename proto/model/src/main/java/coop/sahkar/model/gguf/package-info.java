/** GGUF files, model manifests, and the shards built from them. */
@NullMarked
package coop.sahkar.model.gguf;

import org.jspecify.annotations.NullMarked;
