package coop.sahkar.donor;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/** A worker's data folder as commands see it: its controls, and the worker that may run there. */
public record WorkerFolder(Path path) {
    private static final long POLL_MILLIS = 50;

    /** A worker that is starting or loading a large shard reads its controls late. */
    private static final Duration RESPONSE_TIMEOUT = Duration.ofMinutes(2);

    /** The saved controls with a change applied; nothing is written. */
    public Controls controls(UnaryOperator<Controls> change) {
        try {
            return change.apply(Controls.read(path).orElse(Controls.NONE)).validate();
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, String.valueOf(e.getMessage()), e);
        } catch (IOException e) {
            throw failure("read", e);
        }
    }

    /** Changes and saves the controls. */
    public Controls update(UnaryOperator<Controls> change) {
        Controls controls = controls(change);
        try {
            controls.write(path);
        } catch (IOException e) {
            throw failure("saved", e);
        }
        return controls;
    }

    private CommandFailure failure(String action, IOException cause) {
        return new CommandFailure(
                ExitCode.FAILED,
                "The worker's limits in %s cannot be %s (%s)."
                        .formatted(path, action, FileErrors.reason(cause)),
                cause);
    }

    /** The process id of the worker that runs here. */
    public Optional<Long> workerPid() {
        try {
            return WorkerIdentity.lockHolderPid(path);
        } catch (WorkerException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** Asks the worker to drain and exit. Windows has no signal for that, so there it is a file. */
    public void requestDrain(ProcessHandle worker) {
        if (!worker.supportsNormalTermination()) {
            try {
                Files.write(drainRequest(worker.pid()), new byte[0]);
            } catch (IOException e) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "%s cannot be written (%s).".formatted(path, FileErrors.reason(e)),
                        e);
            }
        } else if (!worker.destroy()) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "Process %d could not be signalled; does it belong to another user?"
                            .formatted(worker.pid()));
        }
    }

    /** True, once, if {@link #requestDrain} has left a file for this process. */
    public boolean takeDrainRequest() {
        return WindowsProcess.IS_WINDOWS
                && drainRequest(ProcessHandle.current().pid()).toFile().delete();
    }

    public DrainProgressFile drainProgress(ProcessHandle worker) {
        return new DrainProgressFile(path, worker.pid());
    }

    private Path drainRequest(long pid) {
        return path.resolve("drain-" + pid);
    }

    /** Waits until the worker has applied a pause or its end; empty if no worker is running. */
    public Optional<WorkerState> awaitApplied(Controls controls) throws InterruptedException {
        return await(state -> state.appliedPause().equals(controls.pausedUntil()));
    }

    /** Ends the donor's pause and one for memory, and waits like {@link #awaitApplied}. */
    public Optional<WorkerState> resume() throws InterruptedException {
        Instant end = update(Controls::withoutPause).pausedUntil();
        return await(state -> state.appliedPause().equals(end) && !state.isShortOfMemory());
    }

    private Optional<WorkerState> await(Predicate<WorkerState> applied)
            throws InterruptedException {
        long deadline = System.nanoTime() + RESPONSE_TIMEOUT.toNanos();
        while (workerPid().isPresent()) {
            Optional<WorkerState> state = state().filter(applied);
            if (state.isPresent()) {
                return state;
            }
            if (System.nanoTime() - deadline > 0) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "The change is saved, but the worker has not applied it. Stop it with 'sahkar drain' and start it again.");
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
        return Optional.empty();
    }

    /**
     * Waits until a worker that is starting has reached its pool, or is paused. A long test of its
     * GPU outlasts the wait.
     *
     * @throws CommandFailure with the worker's own message, if it cannot connect
     */
    public void awaitAttached() throws InterruptedException {
        long deadline = System.nanoTime() + RESPONSE_TIMEOUT.toNanos();
        while (System.nanoTime() - deadline < 0
                && state().filter(one -> one.attached() || one.pause().isPaused()).isEmpty()) {
            Optional<String> problem =
                    state().map(one -> one.problems().get(Problems.Kind.CONNECTION));
            if (problem.isPresent()) {
                throw new CommandFailure(
                        ExitCode.UNREACHABLE,
                        "The service is installed, but does not reach the pool. %s."
                                .formatted(problem.get()));
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    /** The ids of the pool's models as the worker last saw them; empty if unknown. */
    public List<String> poolModels() {
        return state().map(WorkerState::poolModels).orElse(List.of());
    }

    /** Describes the engine that the worker lends, or last lent; empty if it serves layers. */
    public List<String> engine() {
        // A worker that was killed leaves its last models behind.
        return state().map(WorkerState::engine).orElse(List.of()).stream()
                .limit(workerPid().isPresent() ? Long.MAX_VALUE : 1)
                .toList();
    }

    private Optional<WorkerState> state() {
        try {
            return WorkerState.read(path);
        } catch (IOException e) {
            throw failure("read", e);
        }
    }
}
