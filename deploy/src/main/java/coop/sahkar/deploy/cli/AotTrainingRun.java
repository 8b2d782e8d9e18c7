package coop.sahkar.deploy.cli;

import java.util.List;
import java.util.Map;

/**
 * Runs the commands that are soon over once each, in one process, as people run them. A JVM that
 * writes down what it loads for all of them lets each start sooner. Nothing here speaks encrypted:
 * that takes classes of a signed jar, which no record holds, and each command would begin by
 * checking the signatures.
 */
final class AotTrainingRun {
    private static final String QUESTION = "What is a worker?";

    private final String coordinator;
    private final Map<String, String> environment;

    /**
     * @param coordinator of a pool on this machine that serves a model, host:port
     * @param environment as the commands see it
     */
    AotTrainingRun(String coordinator, Map<String, String> environment) {
        this.coordinator = coordinator;
        this.environment = environment;
    }

    /**
     * Runs them all.
     *
     * @throws CommandFailure which names the first one that failed
     */
    void run() {
        must("version");
        must("--help");
        must("status", "--help");
        for (String shown : List.of("status", "models", "workers", "ledger", "usage")) {
            must(shown, "-c", coordinator);
        }
        must("coordinator", "status", "-c", coordinator);
        must("status", "--json", "-c", coordinator);
        must("chat", "-c", coordinator, "--temperature", "0", QUESTION);
        must("complete", "-c", coordinator, "--max-tokens", "4", QUESTION);
        // These have no right here, and show how failures are told.
        for (String refused : List.of("keys", "policy", "vote")) {
            may(refused, "-c", coordinator);
        }
    }

    private void must(String... command) {
        int exitCode = may(command);
        if (exitCode != ExitCode.OK) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "'sahkar %s' ended with exit code %d."
                            .formatted(String.join(" ", command), exitCode));
        }
    }

    private int may(String... command) {
        return Sahkar.run(command, environment);
    }
}
