/** Counts a worker's network traffic and limits its upload rate. */
@NullMarked
package coop.sahkar.worker.traffic;

import org.jspecify.annotations.NullMarked;
