/** Selects the rows of the next batch from the sessions of a stage. */
@NullMarked
package coop.sahkar.worker.engine.batch;

import org.jspecify.annotations.NullMarked;
