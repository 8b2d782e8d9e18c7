/**
 * Runs the hot path on fake stages, so that the JIT compiles it before the first request. The
 * simulator uses the same fakes.
 */
@NullMarked
package coop.sahkar.worker.warmup;

import org.jspecify.annotations.NullMarked;
