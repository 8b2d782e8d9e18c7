/**
 * The stage engine: one thread owns one loaded shard, drains a bounded mailbox, batches the frames
 * of many sessions and forwards the results.
 *
 * <p>{@code StageCore} is the state machine. {@code StageEngine} drives it on a thread and {@code
 * SteppedEngine} in simulations; both run each batch through {@code BatchExecutor}.
 */
@NullMarked
package coop.sahkar.worker.engine;

import org.jspecify.annotations.NullMarked;
