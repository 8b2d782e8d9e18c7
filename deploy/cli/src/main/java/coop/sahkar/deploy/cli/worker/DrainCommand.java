package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.model.LayerCoverage;
import coop.sahkar.deploy.cli.model.LayerCoverage.Layers;
import coop.sahkar.deploy.cli.support.DataOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.donor.DrainProgressFile;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar drain}. */
@Command(
        name = "drain",
        description = {
            "Drain this machine's worker and stop it.",
            "",
            "The same as Ctrl-C in the worker's terminal: running generations are handed over and complete normally. Shows the progress until the worker has exited.",
            "Layers that only this worker serves are listed first; it keeps serving them until other workers take over, for as long as 'sahkar worker --drain-timeout' allows. Layers that no worker took over are listed at the end.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar drain",
            "  sahkar drain --data /srv/second-worker",
            "",
            "Next steps: 'sahkar worker' starts it again; its downloaded shards are kept."
        })
public final class DrainCommand extends Subcommand {
    private static final long PROGRESS_POLL_MILLIS = 1_000;

    @Mixin private DataOptions data = new DataOptions();
    @Mixin private PoolOptions pool = new PoolOptions();

    @Option(
            names = "--no-wait",
            description = "Signal the worker and return without waiting for it to exit.")
    private boolean noWait;

    @Option(
            names = "--retire",
            paramLabel = "DATA",
            hidden = true,
            description =
                    "For the uninstaller: have the pool forget the stopped worker. 'delete' revokes its certificate too; 'keep' does not.")
    private @Nullable String retire;

    @Override
    public Integer call() throws InterruptedException {
        Path folder = data.createFolder("worker");
        if (retire != null) {
            Retirement.announce(folder, retire.equals("delete")).ifPresent(this::note);
            return ExitCode.OK;
        }
        ProcessHandle worker =
                new WorkerFolder(folder)
                        .workerPid()
                        .flatMap(ProcessHandle::of)
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.FAILED,
                                        "No worker is running with the data folder %s; choose another with --data."
                                                .formatted(folder)));
        String id = WorkerIdentity.readId(folder).orElse("");
        Optional<PoolStatus> before = status();
        before.flatMap(status -> unreplicatedWarning(status, id)).ifPresent(this::note);
        DrainProgressFile progress = new WorkerFolder(folder).drainProgress(worker);
        progress.write("");
        new WorkerFolder(folder).requestDrain(worker);
        if (noWait) {
            note("The worker (process %d) is leaving".formatted(worker.pid()));
            return ExitCode.OK;
        }
        note("The worker (process %d) is handing over its sessions".formatted(worker.pid()));
        awaitExit(worker, progress);
        note(resultMessage(before, status(), id));
        return ExitCode.OK;
    }

    /** The pool status; empty if no coordinator is reachable, since draining does not need one. */
    private Optional<PoolStatus> status() {
        try {
            PoolOptions options = pool.withDataFolder(data.explicitFolder());
            return Optional.of(new MemberAccess(options, "").status());
        } catch (CommandFailure unreachable) {
            return Optional.empty();
        }
    }

    /** Warns about the layers that only this worker serves. */
    public static Optional<String> unreplicatedWarning(PoolStatus status, String id) {
        List<Layers> unreplicated = new LayerCoverage(status).servedOnlyBy(id);
        return unreplicated.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        "Only this worker serves %s: it keeps serving until other workers take over or its drain timeout expires"
                                .formatted(join(unreplicated)));
    }

    /** Reports that the worker has left, and any layers that are unserved as a result. */
    public static String resultMessage(
            Optional<PoolStatus> before, Optional<PoolStatus> after, String id) {
        if (after.isEmpty()) {
            return "The worker has left; no coordinator is reachable to check for missing layers";
        }
        List<Layers> missing = new ArrayList<>(new LayerCoverage(after.get()).missingWithout(id));
        before.ifPresent(earlier -> missing.removeAll(new LayerCoverage(earlier).missing()));
        return missing.isEmpty()
                ? "The worker has left"
                : "The worker has left, and no worker serves %s now: 'sahkar worker' starts it again, and 'sahkar status' shows what the others lack"
                        .formatted(join(missing));
    }

    private static String join(List<Layers> layers) {
        return layers.stream().map(Layers::toString).collect(Collectors.joining("; "));
    }

    private void awaitExit(ProcessHandle worker, DrainProgressFile progress)
            throws InterruptedException {
        CompletableFuture<ProcessHandle> exit = worker.onExit();
        String shown = "";
        while (!hasExited(exit)) {
            String line = progress.read();
            if (!line.isEmpty() && !line.equals(shown)) {
                shown = line;
                note(line);
            }
        }
        progress.delete();
    }

    private static boolean hasExited(CompletableFuture<ProcessHandle> exit)
            throws InterruptedException {
        try {
            exit.get(PROGRESS_POLL_MILLIS, TimeUnit.MILLISECONDS);
            return true;
        } catch (TimeoutException _) {
            return false;
        } catch (ExecutionException | CancellationException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "Cannot wait for the worker to exit: " + e.getMessage(), e);
        }
    }
}
