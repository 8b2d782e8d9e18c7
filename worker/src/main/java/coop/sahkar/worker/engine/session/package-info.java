/** Per-session state of a stage: admission, input frames, the prefix cache and KV transfer. */
@NullMarked
package coop.sahkar.worker.engine.session;

import org.jspecify.annotations.NullMarked;
