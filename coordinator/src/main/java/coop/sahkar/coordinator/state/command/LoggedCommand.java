package coop.sahkar.coordinator.state.command;

import coop.sahkar.coordinator.state.CommandId;

/**
 * A command as stored in the log.
 *
 * @param id deduplicates the command if it is sent more than once
 * @param command the change
 * @param index the log index, identical on all coordinators; 0 before it is appended
 * @param atMillis the Unix time at which it was sent; 0 in entries of older releases
 */
public record LoggedCommand(CommandId id, Command command, long index, long atMillis) {
    /** Creates a command without a time. */
    public LoggedCommand(CommandId id, Command command, long index) {
        this(id, command, index, 0);
    }

    /** Creates a command without a time that has not been appended yet. */
    public LoggedCommand(CommandId id, Command command) {
        this(id, command, 0);
    }
}
