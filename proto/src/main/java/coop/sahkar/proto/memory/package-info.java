/** The memory formula that the planner, workers and GPU placement share. */
@NullMarked
package coop.sahkar.proto.memory;

import org.jspecify.annotations.NullMarked;
