package coop.sahkar.deploy.server.home;

import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.deploy.cli.support.ParentMonitor;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * A command of this distribution in a child process, which shares this terminal and leaves Ctrl-C
 * to its parent.
 */
final class ChildCommand implements AutoCloseable {
    private static final long STOP_SECONDS = 20;

    private final Process process;
    private final boolean watchesParent;

    /**
     * Starts the command.
     *
     * @param output where its stdout goes
     */
    ChildCommand(
            List<String> command,
            List<String> commonOptions,
            List<String> arguments,
            Redirect output)
            throws IOException {
        watchesParent = command.contains("--exit-with-parent");
        process =
                new ProcessBuilder(
                                SahkarHome.command(
                                        Stream.of(command, commonOptions, arguments)
                                                .flatMap(List::stream)
                                                .toList()))
                        .redirectError(Redirect.INHERIT)
                        .redirectOutput(output)
                        .start();
    }

    /** Waits for the first line of a piped stdout; false if the command has ended without one. */
    boolean awaitOutput() throws IOException {
        boolean printed = process.inputReader().readLine() != null;
        Thread.ofVirtual().start(() -> process.inputReader().lines().forEach(_ -> {}));
        return printed;
    }

    boolean isAlive() {
        return process.isAlive();
    }

    int awaitExit() throws InterruptedException {
        return process.waitFor();
    }

    @Override
    public void close() {
        if (watchesParent && WindowsProcess.IS_WINDOWS) {
            ParentMonitor.requestStop(process);
        } else {
            process.toHandle()
                    .destroy(); // Process.destroy closes stdin, on which the child would halt
        }
        try {
            if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
                process.destroyForcibly();
            }
        } catch (InterruptedException _) {
            process.destroyForcibly();
            Thread.currentThread().interrupt();
        }
    }
}
