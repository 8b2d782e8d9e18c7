/**
 * An arithmetic mock model that replaces llama.cpp. It is small enough to run thousands of stages
 * in one process, and its output changes as soon as a position is lost, duplicated or misplaced.
 */
@NullMarked
package coop.sahkar.worker.simulate;

import org.jspecify.annotations.NullMarked;
