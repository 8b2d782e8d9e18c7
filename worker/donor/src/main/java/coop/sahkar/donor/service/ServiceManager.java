package coop.sahkar.donor.service;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/** Starts a command by itself, in the way of one operating system. */
public interface ServiceManager {
    /**
     * What a service runs.
     *
     * @param workingDirectory the directory that relative paths in the options resolve against
     * @param stopSeconds how long it may take to stop
     */
    record Launch(
            Path launcher,
            List<String> options,
            Path javaHome,
            Path workingDirectory,
            int stopSeconds) {}

    /** Runs a program of the system, shows its output, and returns its exit code. */
    interface Runner {
        int run(List<String> commandLine) throws InterruptedException;

        default void runOrFail(List<String> commandLine) throws InterruptedException {
            if (run(commandLine) != 0) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "'%s' failed; see its output above."
                                .formatted(String.join(" ", commandLine)));
            }
        }
    }

    /** The file that defines the service. */
    Path file();

    /** That file's content. */
    String render(Launch launch);

    /** Starts or restarts the service once its file is written; returns lines for the user. */
    List<String> start() throws InterruptedException;

    /** Shows the state and the latest log lines; returns the exit code. */
    int show() throws InterruptedException;

    /** Drains and stops the service, and deletes its file. */
    void remove() throws IOException, InterruptedException;
}
