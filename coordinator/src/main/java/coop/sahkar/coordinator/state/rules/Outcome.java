package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import org.jspecify.annotations.Nullable;

/**
 * The result of applying a command.
 *
 * @param state the next state; after a refusal, unchanged except for the record of that refusal
 * @param refusal why the command was refused; null if it was accepted
 */
public record Outcome(PoolState state, @Nullable Refusal refusal) {}
