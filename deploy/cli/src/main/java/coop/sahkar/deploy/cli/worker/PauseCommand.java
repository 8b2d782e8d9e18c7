package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.Durations;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.donor.WorkerState;
import java.time.Instant;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code sahkar pause}. */
@Command(
        name = "pause",
        description = {
            "Pause this machine's worker and free its memory.",
            "",
            "Running generations move to other workers. Downloaded layers stay on disk, and the pause outlasts a restart of the worker. The command warns if the pool cannot serve a model without this machine.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar pause            until 'sahkar resume'",
            "  sahkar pause 2h",
            "",
            "Next steps: 'sahkar resume' ends the pause; 'sahkar limits' sets regular hours."
        })
public final class PauseCommand extends Subcommand {
    @Mixin private DataOptions data = new DataOptions();

    @Parameters(
            paramLabel = "DURATION",
            arity = "0..*",
            description =
                    "How long to pause, such as 30m, 2h or 1h30m. Default: until 'sahkar resume'.")
    private List<String> duration = List.of();

    @Override
    public Integer call() throws InterruptedException {
        Instant end = end();
        WorkerFolder folder = new WorkerFolder(data.createFolder("worker"));
        Controls controls = folder.update(saved -> saved.withPauseUntil(end));
        if (folder.workerPid().isPresent()) {
            note("Pausing ...");
        }
        out().println(
                        folder.awaitApplied(controls)
                                .map(state ->
                                        state.pause().isPaused()
                                                ? (state.pause().message()
                                                        + freed(state)
                                                        + warning(state))
                                                : "The pause is over already.")
                                .orElse(
                                        "No worker is running with the data folder %s. One that starts there is paused."
                                                .formatted(folder.path())));
        out().flush();
        return ExitCode.OK;
    }

    private static String freed(WorkerState state) {
        return state.engine().isEmpty()
                ? ". Its memory is free."
                : ". The engine keeps running, without requests from the pool.";
    }

    private static String warning(WorkerState state) {
        return state.pauseWarning().isEmpty()
                ? ""
                : "\n" + state.pauseWarning() + " 'sahkar resume' brings it back.";
    }

    private Instant end() {
        try {
            return duration.isEmpty()
                    ? Controls.FOREVER
                    : Instant.now().plus(Durations.parse(String.join(" ", duration), false));
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, e.getMessage() + ".", e);
        }
    }
}
