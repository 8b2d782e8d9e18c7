/**
 * The stage engine: one thread owns one loaded shard, drains a bounded mailbox, batches the frames
 * of many sessions and forwards the results.
 *
 * <p>This package and {@code head} depend on each other. A head's generations live in its stage's
 * sessions and run on its thread, so the engine holds them, while they use the engine's token and
 * sampling types. An interface between the two would have a single user on each side.
 */
@NullMarked
package coop.sahkar.worker.engine;

import org.jspecify.annotations.NullMarked;
