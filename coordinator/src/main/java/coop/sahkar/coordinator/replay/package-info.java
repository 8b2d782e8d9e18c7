/** Decides which of guests' responses are replayed on members' workers, and what a replay shows. */
@NullMarked
package coop.sahkar.coordinator.replay;

import org.jspecify.annotations.NullMarked;
