/** The commands of the Raft log and the interface for submitting them. */
@NullMarked
package coop.sahkar.coordinator.state.command;

import org.jspecify.annotations.NullMarked;
