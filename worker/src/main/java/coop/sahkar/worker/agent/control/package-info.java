/** The control streams from a worker to the coordinators. */
@NullMarked
package coop.sahkar.worker.agent.control;

import org.jspecify.annotations.NullMarked;
