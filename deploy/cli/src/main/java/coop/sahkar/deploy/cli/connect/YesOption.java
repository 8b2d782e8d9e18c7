package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.terminal.StandardStreams;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.function.Consumer;
import java.util.function.Supplier;
import picocli.CommandLine.Option;

/** The {@code --yes} option of an action that cannot be undone. */
public final class YesOption {
    @Option(names = "--yes", description = "Delete without asking for confirmation.")
    private boolean yes;

    /**
     * Asks on the terminal, unless {@code --yes} was given.
     *
     * @param effect a sentence on what the action does
     * @throws CommandFailure unless the user agrees
     */
    public void confirm(Supplier<String> effect, Consumer<String> note) throws IOException {
        if (yes) {
            return;
        }
        if (!StandardStreams.isStdinTerminal()) {
            throw new CommandFailure(ExitCode.USAGE, effect.get() + " To confirm, add --yes.");
        }
        note.accept(effect.get() + " Continue? [y/N]");
        String reply =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))
                        .readLine();
        if (reply == null || !reply.strip().matches("(?i)y|yes")) {
            throw new CommandFailure(ExitCode.FAILED, "Nothing was deleted.");
        }
    }
}
