/** Deterministic transitions that apply commands to the replicated state. */
@NullMarked
package coop.sahkar.coordinator.state.rules;

import org.jspecify.annotations.NullMarked;
