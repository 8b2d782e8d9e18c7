package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.cli.LayerCoverage.Layers;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.worker.agent.WorkerException;
import coop.sahkar.worker.agent.WorkerIdentity;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code sahkar drain}. */
@Command(
        name = "drain",
        description = {
            "Have the worker of this machine hand over what runs on it, and leave.",
            "",
            "The same as Ctrl-C in its terminal: whoever reads an answer that flows through it gets it to the end. Returns when it has left.",
            "What only this worker serves is said first: it goes on with that until others have it, for as long as its --drain-timeout allows. What nobody took is said in the end.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar drain",
            "  sahkar drain --data /srv/second-worker",
            "",
            "What comes next: 'sahkar worker' brings it back; what it fetched is still there."
        })
final class DrainCommand extends Subcommand {
    @Mixin private DataOptions data = new DataOptions();
    @Mixin private PoolOptions pool = new PoolOptions();

    @Option(
            names = "--no-wait",
            description = "Tell it and return, without waiting until it has left.")
    private boolean noWait;

    @Override
    public Integer call() throws InterruptedException {
        Path folder = data.createFolder("worker");
        ProcessHandle worker =
                workerPid(folder)
                        .flatMap(ProcessHandle::of)
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.FAILED,
                                        "No worker runs on the data folder %s; --data names another."
                                                .formatted(folder)));
        String id = WorkerIdentity.readId(folder).orElse("");
        Optional<PoolStatus> before = status();
        before.flatMap(status -> unreplicatedWarning(status, id)).ifPresent(this::note);
        if (!worker.supportsNormalTermination()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "This system cannot ask process %d to leave; press Ctrl-C in its terminal."
                            .formatted(worker.pid()));
        }
        if (!worker.destroy()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "Process %d could not be told; is it another user's?".formatted(worker.pid()));
        }
        if (noWait) {
            note("The worker (process %d) is leaving".formatted(worker.pid()));
            return ExitCode.OK;
        }
        note("The worker (process %d) hands over what runs on it".formatted(worker.pid()));
        awaitExit(worker);
        note(resultMessage(before, status(), id));
        return ExitCode.OK;
    }

    /** The pool status; empty if no coordinator is reachable, since draining does not need one. */
    private Optional<PoolStatus> status() {
        try {
            PoolOptions options = pool.withDataFolder(data.explicitFolder());
            return Optional.of(PoolCalls.status(options.addresses(), options.transport()));
        } catch (CommandFailure unreachable) {
            return Optional.empty();
        }
    }

    /** Warns about the layers that only this worker serves. */
    static Optional<String> unreplicatedWarning(PoolStatus status, String id) {
        List<Layers> unreplicated = new LayerCoverage(status).servedOnlyBy(id);
        return unreplicated.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        "Only this worker serves %s, and would be missed: it goes on until others do, as long as it has time"
                                .formatted(join(unreplicated)));
    }

    /** Reports that the worker has left, and any layers that are unserved as a result. */
    static String resultMessage(
            Optional<PoolStatus> before, Optional<PoolStatus> after, String id) {
        if (after.isEmpty()) {
            return "It has left; no coordinator answers that could say whether something is missing now";
        }
        List<Layers> missing = new ArrayList<>(new LayerCoverage(after.get()).missingWithout(id));
        before.ifPresent(earlier -> missing.removeAll(new LayerCoverage(earlier).missing()));
        return missing.isEmpty()
                ? "It has left"
                : "It has left, and nobody serves %s now: 'sahkar worker' brings it back, and 'sahkar status' says what others lack"
                        .formatted(join(missing));
    }

    private static String join(List<Layers> layers) {
        return layers.stream().map(Layers::toString).collect(Collectors.joining("; "));
    }

    private static Optional<Long> workerPid(Path folder) {
        try {
            return WorkerIdentity.lockHolderPid(folder);
        } catch (WorkerException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static void awaitExit(ProcessHandle worker) throws InterruptedException {
        try {
            worker.onExit().get();
        } catch (ExecutionException | CancellationException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "Whether it has left cannot be seen: " + e.getMessage(), e);
        }
    }
}
