/** Identifies and describes the pieces in which model files are transferred. */
@NullMarked
package coop.sahkar.model.store.piece;

import org.jspecify.annotations.NullMarked;
