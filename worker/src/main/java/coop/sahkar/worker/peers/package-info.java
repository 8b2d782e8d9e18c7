/** Measures the latency to other workers at the coordinators' request, as an input to routing. */
@NullMarked
package coop.sahkar.worker.peers;

import org.jspecify.annotations.NullMarked;
