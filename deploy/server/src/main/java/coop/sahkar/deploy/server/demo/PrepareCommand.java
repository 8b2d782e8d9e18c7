package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.proto.ByteSizes;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code sahkar prepare}. */
@Command(
        name = "prepare",
        description = {
            "Build JVM startup caches so that commands start faster.",
            "",
            "Runs a small demo and the short-lived commands once while their JVMs record which classes they load and which methods they compile first. This takes about a minute and 240 MiB of disk. Model output and worker memory use do not change.",
            "",
            "The caches are stored in the distribution's 'aot' folder, or in ~/.cache/sahkar if that is not writable. They are valid only for this JDK and this build: after either changes, processes start at normal speed until you run 'sahkar prepare' again.",
            ""
        },
        footer = {
            "",
            "Example:",
            "  sahkar prepare",
            "",
            "To undo it, delete the folder that it prints."
        })
public final class PrepareCommand extends Subcommand {
    @Option(
            names = "--tour",
            hidden = true,
            paramLabel = "HOST:PORT",
            description = "Run the short-lived commands once, as an AOT training run.")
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
            note("prepare: running a small demo and recording its startup ...");
            recorder.record();
            note(
                    "Recorded startup caches in %.0f s: %s in %s"
                            .formatted(
                                    (System.nanoTime() - startNanos) / 1e9,
                                    ByteSizes.format(recorder.bytes()),
                                    aotCache));
            return ExitCode.OK;
        } catch (DemoException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
