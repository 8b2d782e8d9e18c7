package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.Sahkar;
import java.util.List;
import java.util.Map;

/**
 * Runs each short-lived command once in a single JVM, as the training run for the AOT cache that
 * speeds up their startup.
 *
 * <p>It avoids TLS: that needs classes from a signed jar, which the AOT cache cannot hold, so every
 * command would start by verifying the signatures.
 */
final class AotTrainingRun {
    private static final String PROMPT = "What is a worker?";

    private final String coordinator;
    private final Map<String, String> environment;

    /**
     * Creates the run.
     *
     * @param coordinator host:port of a local pool that serves a model
     * @param environment the environment variables passed to the commands
     */
    AotTrainingRun(String coordinator, Map<String, String> environment) {
        this.coordinator = coordinator;
        this.environment = environment;
    }

    /**
     * Runs all commands.
     *
     * @throws CommandFailure naming the first command that failed
     */
    void run() {
        runOrFail("version");
        runOrFail("--help");
        runOrFail("status", "--help");
        for (String command : List.of("status", "models", "workers", "ledger", "usage")) {
            runOrFail(command, "-c", coordinator);
        }
        runOrFail("coordinator", "status", "-c", coordinator);
        runOrFail("status", "--json", "-c", coordinator);
        runOrFail("chat", "-c", coordinator, "--temperature", "0", PROMPT);
        runOrFail("complete", "-c", coordinator, "--max-tokens", "4", PROMPT);
        // These commands are not authorized here, so they exercise error reporting.
        for (String command : List.of("keys", "policy", "vote")) {
            runCommand(command, "-c", coordinator);
        }
    }

    private void runOrFail(String... command) {
        int exitCode = runCommand(command);
        if (exitCode != ExitCode.OK) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "'sahkar %s' exited with code %d."
                            .formatted(String.join(" ", command), exitCode));
        }
    }

    private int runCommand(String... command) {
        return Sahkar.run(command, environment);
    }
}
