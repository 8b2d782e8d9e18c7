/** Identifies and describes the pieces in which model files are transferred. */
@NullMarked
package coop.sahkar.worker.store.piece;

import org.jspecify.annotations.NullMarked;
