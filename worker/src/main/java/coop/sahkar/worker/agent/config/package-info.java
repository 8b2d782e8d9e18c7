/** A worker's options, identity and listener interface. */
@NullMarked
package coop.sahkar.worker.agent.config;

import org.jspecify.annotations.NullMarked;
