package coop.sahkar.donor;

import coop.sahkar.base.process.WindowsProcess;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Keeps this machine from sleeping. On Linux and macOS, a helper holds the request and runs {@code
 * cat} on a pipe from this process, so the request ends however this process does.
 */
public final class SystemSleep implements Supervisor.Sleep, AutoCloseable {
    /**
     * After a refusal, the helper is started again once in this many calls: a login may have
     * allowed it.
     */
    private static final int CALLS_PER_RETRY = 60;

    private final List<String> command;
    private @Nullable Process helper;
    private int refusedCalls;
    private Optional<String> problem = Optional.empty();

    public SystemSleep() {
        this(helperOf(System.getProperty("os.name"), canSuspend()));
    }

    SystemSleep(List<String> command) {
        this.command = command;
    }

    /** Without systemd, or without a sleep state, nothing suspends a Linux machine by itself. */
    private static boolean canSuspend() {
        try {
            return Files.isDirectory(Path.of("/run/systemd/system"))
                    && Files.readString(Path.of("/sys/power/state")).contains("mem");
        } catch (IOException _) {
            return false;
        }
    }

    private static List<String> helperOf(String system, boolean canSuspend) {
        if (system.startsWith("Mac")) {
            return List.of("caffeinate", "-i", "cat");
        }
        return canSuspend
                ? List.of(
                        "systemd-inhibit",
                        "--what=sleep",
                        "--who=Sahkar",
                        "--why=This machine serves a pool",
                        "cat")
                : List.of();
    }

    @Override
    public Optional<String> prevent(boolean prevent) {
        if (WindowsProcess.IS_WINDOWS) {
            return WindowsProcess.preventSleep(prevent) || !prevent
                    ? Optional.empty()
                    : Optional.of("Windows refuses the request");
        }
        if (!prevent || command.isEmpty()) {
            close();
        } else if (helper != null && helper.isAlive()) {
            problem = Optional.empty();
        } else if (helper != null) {
            problem = Optional.of(command.getFirst() + " refuses the request");
            helper = null;
        } else if (refusedCalls++ % CALLS_PER_RETRY == 0) {
            try {
                helper =
                        new ProcessBuilder(command)
                                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                                .redirectError(ProcessBuilder.Redirect.DISCARD)
                                .start();
            } catch (IOException _) {
                problem = Optional.of(command.getFirst() + " cannot be run");
            }
        }
        return problem;
    }

    @Override
    public void close() {
        if (helper != null) {
            helper.destroy(); // This also closes the pipe.
        }
        helper = null;
        refusedCalls = 0;
        problem = Optional.empty();
    }
}
