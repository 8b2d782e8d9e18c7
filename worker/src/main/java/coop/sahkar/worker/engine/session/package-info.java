/** Per-session state of a stage: admission, input frames, credit and the prefix cache. */
@NullMarked
package coop.sahkar.worker.engine.session;

import org.jspecify.annotations.NullMarked;
