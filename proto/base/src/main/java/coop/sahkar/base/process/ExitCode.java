package coop.sahkar.base.process;

import java.util.List;

/** The exit codes of the {@code sahkar} command. */
public final class ExitCode {
    public static final int OK = 0;

    /** The operation failed. */
    public static final int FAILED = 1;

    /** The command line or the settings are invalid. */
    public static final int USAGE = 2;

    /** No coordinator is reachable. */
    public static final int UNREACHABLE = 3;

    /** Some layers of the model are not served by any worker. */
    public static final int MODEL_INCOMPLETE = 4;

    /** No such model is published. */
    public static final int MODEL_NOT_FOUND = 5;

    /** The pool is at capacity; try again later. */
    public static final int OVERLOADED = 6;

    /** A coordinator's log cannot be written, for example because its disk is full. */
    public static final int LOG_FAILED = 7;

    /** This coordinator was removed from the pool; restarting it does not help. */
    public static final int REMOVED = 8;

    /** Interrupted by Ctrl-C; the same code that the JVM uses. */
    public static final int INTERRUPTED = 130;

    /** The descriptions that {@code --help} lists. */
    public static final List<String> DESCRIPTIONS =
            List.of(
                    " 0:success",
                    " 1:the command failed; see the error on stderr",
                    " 2:invalid arguments or settings",
                    " 3:no coordinator is reachable",
                    " 4:some layers of the model are not served by any worker",
                    " 5:model not found",
                    " 6:the pool is at capacity; try again later",
                    " 7:the coordinator's log cannot be written, for example on a full disk",
                    " 8:this coordinator was removed from the pool",
                    "130:interrupted by Ctrl-C");

    private ExitCode() {}
}
