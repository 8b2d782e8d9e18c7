package coop.sahkar.deploy.cli.restart;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WatchdogLink.Event;
import coop.sahkar.base.process.WatchdogLink.Signal;
import coop.sahkar.deploy.cli.restart.RestartLoop.Exit;
import coop.sahkar.donor.WorkerFolder;
import coop.sahkar.donor.service.AutomaticStart;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs a worker in a child process, and restarts it after a crash, without the GPU backends that
 * have failed.
 */
public final class WorkerWatchdog implements RestartLoop.Child, AutoCloseable {
    /** Each start may load a large shard, and makes the pool plan again. */
    private static final long MAX_DELAY_MILLIS = 600_000;

    private static final long DRAIN_POLL_MILLIS = 500;
    private static final long STOP_SECONDS = 20;

    private final ProcessBuilder command;
    private final boolean standalone;
    private final Consumer<String> output;
    private final RestartLoop loop;
    private final Set<String> failedBackends = new TreeSet<>();
    private final CountDownLatch finished = new CountDownLatch(1);
    private volatile @Nullable WatchedProcess process;

    /** Null until a worker has started. */
    private @Nullable Path dataFolder;

    /**
     * Creates the watchdog.
     *
     * @param standalone true if this process ends with the worker, so that its caller or service
     *     manager sees a failure. Otherwise, a worker that reports a failure is restarted too.
     */
    public WorkerWatchdog(List<String> arguments, boolean standalone, Consumer<String> output) {
        this.standalone = standalone;
        this.output = output;
        command = new ProcessBuilder(SahkarHome.command(arguments)).inheritIO();
        command.redirectInput(standalone ? Redirect.INHERIT : Redirect.PIPE);
        command.environment().remove(WatchdogLink.RESTART_VARIABLE);
        if (AutomaticStart.isCurrent("worker")) {
            command.environment().put(AutomaticStart.VARIABLE, "yes");
        }
        loop =
                new RestartLoop(
                        standalone ? "The worker" : "This PC's worker",
                        MAX_DELAY_MILLIS,
                        Time.system()::monotonicMillis,
                        output);
    }

    /** Runs the worker until its final exit, and returns that exit code. */
    public int supervise() {
        try {
            return loop.run(this);
        } finally {
            finished.countDown();
        }
    }

    @Override
    public Exit run() throws IOException, InterruptedException {
        WatchedProcess worker;
        synchronized (this) {
            if (loop.isStopped()) {
                return new Exit(ExitCode.OK, false);
            }
            if (Files.notExists(SahkarHome.folder())) {
                output.accept("This version of Sahkar was deleted; run 'sahkar worker' again.");
                return new Exit(ExitCode.FAILED, false);
            }
            worker = new WatchedProcess(command);
            process = worker;
        }
        int code = worker.awaitExit();
        worker.reported(Event.STARTED).ifPresent(folder -> dataFolder = Path.of(folder));
        worker.failedBackend().ifPresent(failedBackends::add);
        if (dataFolder != null) {
            // On Windows, an empty variable counts as unset.
            command.environment()
                    .put(WatchdogLink.RESTART_VARIABLE, String.join(",", failedBackends) + ",");
        }
        boolean restart = shouldRestart(worker);
        if (worker.reported(Event.OUT_OF_MEMORY).isPresent()) {
            return new Exit(code, restart, "ran out of memory");
        }
        return worker.failedBackend()
                .map(name -> new Exit(code, restart, "failed with the " + name + " GPU backend"))
                .orElse(new Exit(code, restart));
    }

    private boolean shouldRestart(WatchedProcess worker) {
        if (worker.hasFinalExitCode() || worker.reported(Event.STOPPING).isPresent()) {
            return false;
        }
        if (!standalone || worker.reported(Event.GPU_FAILED).isPresent()) {
            return true;
        }
        // The installer rolls an upgrade back when this process ends.
        return worker.reported(Event.EXITING).isEmpty()
                && (dataFolder != null || worker.wasSignalled())
                && !AutomaticStart.isUnconfirmedUpgrade();
    }

    /** Locks the data folder meanwhile, so that a drain or an uninstall finds this process. */
    @Override
    public void backOff(RestartLoop loop, long millis) throws InterruptedException {
        Path folder = dataFolder;
        if (standalone && folder != null && WorkerIdentity.readId(folder).isPresent()) {
            try (var _ = WorkerIdentity.open(folder, null, new SecureRandom())) {
                for (long left = millis;
                        left > 0 && !loop.awaitStop(DRAIN_POLL_MILLIS);
                        left -= DRAIN_POLL_MILLIS) {
                    if (new WorkerFolder(folder).takeDrainRequest()) {
                        loop.stop();
                    }
                }
                return;
            } catch (WorkerException | IOException _) {
                // The next worker reports what is wrong with the folder.
            }
        }
        RestartLoop.Child.super.backOff(loop, millis);
    }

    /** Passes a signal on to the worker, which is then not restarted. */
    synchronized void forward(Signal signal) {
        loop.stop();
        WatchedProcess running = process;
        if (running != null) {
            running.forward(signal);
        }
    }

    /** Drains the worker, and kills it if that takes too long. */
    @Override
    public void close() {
        forward(Signal.HUP);
        WatchedProcess running = process;
        try {
            if (running != null && !finished.await(STOP_SECONDS, TimeUnit.SECONDS)) {
                running.kill();
            }
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }
}
