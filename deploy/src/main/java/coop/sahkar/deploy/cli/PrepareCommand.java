package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.demo.AotCacheRecorder;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.terminal.HumanFormat;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code sahkar prepare}. */
@Command(
        name = "prepare",
        description = {
            "Let every command start sooner from now on.",
            "",
            "It runs a small demo once, and the short commands beside it, whose Java machines write down what they load and what they compile first; later ones go on from there. That takes about a minute and 250 MB of disk. Answers are the same, and so is the memory that a worker takes.",
            "",
            "The records lie in the folder 'aot' of the distribution, or, where that cannot be written, in ~/.cache/sahkar. They are good for this JDK and this build: after a change of either, processes start as they did before, until 'sahkar prepare' has run again.",
            ""
        },
        footer = {
            "",
            "Example:",
            "  sahkar prepare",
            "",
            "To undo it, delete the folder that it names."
        })
final class PrepareCommand extends Subcommand {
    @Option(
            names = "--tour",
            hidden = true,
            paramLabel = "HOST:PORT",
            description = "Run the short commands once, for a JVM that records how they start.")
    private @Nullable String coordinator;

    @Override
    public Integer call() throws InterruptedException {
        if (coordinator != null) {
            new AotTrainingRun(coordinator, System.getenv()).run();
            note(AotCacheRecorder.TOUR_DONE);
            return ExitCode.OK;
        }
        Path launcher = SahkarHome.launcher();
        Path aotCache = SahkarHome.aotCacheFolder();
        long startNanos = System.nanoTime();
        try (ResourceScope lifetime = new ResourceScope()) {
            AotCacheRecorder recorder = lifetime.add(AotCacheRecorder.create(launcher, aotCache));
            if (recorder.isPrepared()) {
                note("Prepared already: %s".formatted(aotCache));
                return ExitCode.OK;
            }
            note("prepare: running a small demo and recording how it starts ...");
            recorder.record();
            note(
                    "Recorded in %.0f s how commands start: %s in %s"
                            .formatted(
                                    (System.nanoTime() - startNanos) / 1e9,
                                    HumanFormat.bytes(recorder.bytes()),
                                    aotCache));
            return ExitCode.OK;
        } catch (DemoException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
