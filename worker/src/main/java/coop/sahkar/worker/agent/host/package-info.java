/** Loads shards, runs an engine for each, and dispatches sessions to them. */
@NullMarked
package coop.sahkar.worker.agent.host;

import org.jspecify.annotations.NullMarked;
