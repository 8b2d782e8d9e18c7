package coop.sahkar.coordinator.state;

import org.jspecify.annotations.Nullable;

/**
 * The recorded result of a command, kept for deduplication.
 *
 * @param id the command's id
 * @param refusal why it was refused; null if it was accepted
 */
public record AppliedCommand(CommandId id, @Nullable Refusal refusal) {}
