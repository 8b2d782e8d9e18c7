/** Embedding and reranking with encoder models, which run whole on one worker. */
@NullMarked
package coop.sahkar.worker.encoder;

import org.jspecify.annotations.NullMarked;
