/** Selects the rows of a stage's next batch and reads its outputs. */
@NullMarked
package coop.sahkar.worker.engine.batch;

import org.jspecify.annotations.NullMarked;
