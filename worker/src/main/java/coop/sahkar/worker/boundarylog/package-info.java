/**
 * Stores the hidden states that a stage has sent, so that they can be replayed to a replacement
 * stage.
 */
@NullMarked
package coop.sahkar.worker.boundarylog;

import org.jspecify.annotations.NullMarked;
