package coop.sahkar.coordinator.state.command;

import coop.sahkar.coordinator.state.CommandId;

/**
 * A command as stored in the log.
 *
 * @param id deduplicates the command if it is sent more than once
 * @param command the change
 * @param index the log index, identical on all coordinators; 0 before it is appended
 */
public record LoggedCommand(CommandId id, Command command, long index) {
    /** Creates a command that has not been appended yet. */
    public LoggedCommand(CommandId id, Command command) {
        this(id, command, 0);
    }
}
