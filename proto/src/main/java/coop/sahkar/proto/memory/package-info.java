/** The memory formula that the planner, workers and GPU placement share. */
@Internal
@NullMarked
package coop.sahkar.proto.memory;

import coop.sahkar.proto.Internal;
import org.jspecify.annotations.NullMarked;
