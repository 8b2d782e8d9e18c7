package coop.sahkar.coordinator.crash;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.io.IOException;

/** The common {@code main} of the programs whose file operations are traced. */
public final class ScenarioMain {
    /** The exit code of a program that failed with a clear error message. */
    public static final int REPORTED_FAILURE = 7;

    private ScenarioMain() {}

    /** The body of a program. */
    @FunctionalInterface
    public interface Scenario {
        void run() throws IOException;
    }

    /** Runs the program with tracing enabled, then exits the process. */
    public static void run(Scenario scenario) {
        FileSteps.arm();
        try {
            scenario.run();
            FileSteps.end();
            System.exit(0);
        } catch (CoordinatorException | LogUnavailableException | IOException e) {
            FileSteps.end();
            System.err.println(e.getMessage());
            System.exit(REPORTED_FAILURE);
        }
    }
}
