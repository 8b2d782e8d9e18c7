package coop.sahkar.deploy.cli.support;

import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.donor.service.AutomaticStart;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.function.Consumer;

/** A question at the start of a node, which must also start if it gets no reply. */
public final class StartQuestion {
    private static final long MAX_WAIT_MILLIS = 120_000;
    private static final long POLL_MILLIS = 100;

    private StartQuestion() {}

    /** True if the command was typed in a terminal. */
    public static boolean isPossible(String command) {
        return StandardStreams.isStdinTerminal()
                && StandardStreams.isStderrTerminal()
                && !AutomaticStart.isCurrent(command);
    }

    /** Returns true for yes, which is the default; empty after two minutes without a reply. */
    public static Optional<Boolean> ask(String question, Consumer<String> note)
            throws IOException, InterruptedException {
        note.accept(question + " [Y/n]");
        for (long waited = 0; System.in.available() == 0; waited += POLL_MILLIS) {
            if (waited >= MAX_WAIT_MILLIS) {
                return Optional.empty();
            }
            Thread.sleep(POLL_MILLIS);
        }
        String reply =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))
                        .readLine();
        return Optional.of(reply != null && reply.strip().matches("(?i)(y.*)?"));
    }
}
