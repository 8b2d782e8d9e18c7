/** Reads a model to publish and serves its tensors to workers. */
@NullMarked
package coop.sahkar.model.store.publish;

import org.jspecify.annotations.NullMarked;
