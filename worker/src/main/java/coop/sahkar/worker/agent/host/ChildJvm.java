package coop.sahkar.worker.agent.host;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;

/** Runs a main class in a child process, for native calls at which llama.cpp may abort. */
final class ChildJvm {
    /** A child's exit code after a failure that llama.cpp has reported in an orderly way. */
    static final int EXIT_ERROR = 70;

    private static final Duration POLL_INTERVAL = Duration.ofMillis(250);
    private static final int MAX_OUTPUT_BYTES = 64 * 1024;
    private static final int MAX_REASON_CHARS = 300;

    /**
     * The exit codes after SIGHUP, SIGINT, SIGKILL and SIGTERM, and after Windows has closed the
     * console or the session. No native fault causes them.
     */
    private static final List<Integer> KILLED = List.of(129, 130, 137, 143, 0xC000013A, 0x40010004);

    private static final Pattern CAUSE =
            Pattern.compile("(?i)error|exception|\\.(c|cpp|cu|m):\\d+: ");

    /** How a child has ended, and what it has printed. */
    record Exit(int code, String output) {
        boolean wasKilled() {
            return KILLED.contains(code);
        }

        /** The first line that names an error, from a text on that the output contains. */
        String causeAfter(String marker) {
            return output.substring(output.indexOf(marker))
                    .lines()
                    .filter(CAUSE.asPredicate())
                    .map(line ->
                            line.substring(0, Math.min(line.length(), MAX_REASON_CHARS)).strip())
                    .findFirst()
                    .orElse("exit code " + code);
        }
    }

    private ChildJvm() {}

    /**
     * Runs a child, and waits for it; empty if it was stopped by the timeout or a cancellation.
     *
     * @param environment its arguments. Java on Windows reads a command line in the ANSI code page,
     *     and the environment in Unicode.
     * @param log receives its output
     */
    static Optional<Exit> run(
            Class<?> main,
            Map<String, String> environment,
            Path log,
            Duration timeout,
            BooleanSupplier cancelled)
            throws IOException, InterruptedException {
        ProcessBuilder builder = new ProcessBuilder(command(main));
        builder.redirectErrorStream(true).redirectOutput(log.toFile());
        builder.environment().putAll(environment);
        builder.environment().put("CLASSPATH", System.getProperty("java.class.path"));
        builder.environment().put("GGML_NO_BACKTRACE", "1"); // or ggml starts a debugger
        Process child = builder.start();
        try {
            for (long polls = timeout.dividedBy(POLL_INTERVAL);
                    !child.waitFor(POLL_INTERVAL);
                    polls--) {
                if (polls <= 0 || cancelled.getAsBoolean()) {
                    return Optional.empty();
                }
            }
        } finally {
            child.destroyForcibly();
        }
        try (InputStream in = Files.newInputStream(log)) {
            return Optional.of(
                    new Exit(
                            child.exitValue(),
                            new String(in.readNBytes(MAX_OUTPUT_BYTES), StandardCharsets.UTF_8)));
        }
    }

    private static List<String> command(Class<?> main) {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(
                List.of(
                        "-Xmx64m",
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        "-XX:-CreateCoredumpOnCrash",
                        "-XX:+SuppressFatalErrorMessage",
                        "--enable-native-access=ALL-UNNAMED"));
        Optional.ofNullable(System.getProperty("jna.tmpdir"))
                .ifPresent(folder -> command.add("-Djna.tmpdir=" + folder));
        command.add(main.getName());
        return command;
    }

    /** Called by a child, so that it does not outlive the worker. */
    static void haltWithParent() {
        ProcessHandle.current()
                .parent()
                .ifPresent(parent -> {
                    var _ = parent.onExit().thenRun(() -> Runtime.getRuntime().halt(EXIT_ERROR));
                });
    }
}
