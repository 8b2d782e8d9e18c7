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
        Path folder = data.folder("worker");
        ProcessHandle worker =
                runningIn(folder)
                        .flatMap(ProcessHandle::of)
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.FAILED,
                                        "No worker runs on the data folder %s; --data names another."
                                                .formatted(folder)));
        String id = WorkerIdentity.known(folder).orElse("");
        Optional<PoolStatus> before = status();
        before.flatMap(now -> only(now, id)).ifPresent(this::note);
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
        awaitEnd(worker);
        note(left(before, status(), id));
        return ExitCode.OK;
    }

    /** The pool as a coordinator sees it; who leaves does not depend on one. */
    private Optional<PoolStatus> status() {
        try {
            PoolOptions its = pool.at(data.named());
            return Optional.of(PoolCalls.status(its.addresses(), its.transport()));
        } catch (CommandFailure away) {
            return Optional.empty();
        }
    }

    /** What would be missing without the worker. */
    static Optional<String> only(PoolStatus now, String id) {
        List<Layers> only = new LayerCoverage(now).onlyAt(id);
        return only.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        "Only this worker serves %s, and would be missed: it goes on until others do, as long as it has time"
                                .formatted(joined(only)));
    }

    /** What became of that; "It has left" and no more only if nothing is missing for it. */
    static String left(Optional<PoolStatus> before, Optional<PoolStatus> after, String id) {
        if (after.isEmpty()) {
            return "It has left; no coordinator answers that could say whether something is missing now";
        }
        List<Layers> missing = new ArrayList<>(new LayerCoverage(after.get()).missingWithout(id));
        before.ifPresent(earlier -> missing.removeAll(new LayerCoverage(earlier).missing()));
        return missing.isEmpty()
                ? "It has left"
                : "It has left, and nobody serves %s now: 'sahkar worker' brings it back, and 'sahkar status' says what others lack"
                        .formatted(joined(missing));
    }

    private static String joined(List<Layers> blocks) {
        return blocks.stream().map(Layers::toString).collect(Collectors.joining("; "));
    }

    private static Optional<Long> runningIn(Path folder) {
        try {
            return WorkerIdentity.holder(folder);
        } catch (WorkerException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static void awaitEnd(ProcessHandle worker) throws InterruptedException {
        try {
            worker.onExit().get();
        } catch (ExecutionException | CancellationException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "Whether it has left cannot be seen: " + e.getMessage(), e);
        }
    }
}
