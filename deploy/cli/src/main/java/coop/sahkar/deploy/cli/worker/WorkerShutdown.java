package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WatchdogLink.Event;
import coop.sahkar.base.process.WatchdogLink.Signal;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.donor.DrainProgressFile;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.worker.agent.WorkerDrain;
import coop.sahkar.worker.agent.WorkerNode;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jline.utils.Signals;
import org.jspecify.annotations.Nullable;

/**
 * Shuts down a worker on signals: the first Ctrl-C or SIGTERM, or a closed terminal, drains its
 * sessions to other workers, and the second stops it immediately.
 *
 * <p>A drain that the donor asks for, with Ctrl-C or {@code sahkar drain}, continues while it makes
 * progress. Any other has a fixed timeout, because a service manager kills a process that is late.
 *
 * <p>A signal may arrive while the worker is starting, restarting or resuming. The drain then
 * follows that step, so that the coordinators are notified and a GPU probe is not mistaken for a
 * crash. The step cannot be interrupted, so the drain timeout or a second signal halts the process
 * instead.
 */
final class WorkerShutdown implements AutoCloseable {
    /** A worker that is neither starting nor stopping can be drained within this time. */
    static final long TAKE_OVER_MILLIS = 2_000;

    /** Windows kills the process five seconds after its window has closed. */
    private static final long WINDOW_CLOSE_MILLIS = 4_500;

    /** Coordinators replan within this time. */
    private static final long EXPLAIN_AFTER_NANOS = TimeUnit.SECONDS.toNanos(2);

    private static final long PROGRESS_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(15);

    private final CompletableFuture<Supplier<Optional<WorkerNode>>> takeOver =
            new CompletableFuture<>();
    private final long timeoutSeconds;
    private final long maxSeconds;
    private final DrainProgressFile progressFile;
    private final long takeOverMillis;
    private final Consumer<String> output;
    private final Runnable halt;
    private final Map<String, Object> previousHandlers = new TreeMap<>();
    private final AtomicBoolean requested = new AtomicBoolean();
    private final CountDownLatch takenOver = new CountDownLatch(1);
    private final CountDownLatch finished = new CountDownLatch(1);
    private volatile boolean forced;
    private volatile boolean interactive;
    private volatile @Nullable WorkerNode draining;

    /** The signals received directly, minus those that the watchdog has forwarded. */
    private final AtomicInteger signalBalance = new AtomicInteger();

    /** Accessed only by the draining thread. */
    private boolean explained;

    private long progressShownNanos;

    /**
     * Creates the handler.
     *
     * @param timeoutSeconds how long sessions may take to migrate or finish; null for the default
     * @param takeOverMillis how long a signal waits before it regards the worker as still starting
     * @param output prints a line for the donor
     * @param halt ends the process without running shutdown hooks, which would wait for the start
     */
    WorkerShutdown(
            @Nullable Integer timeoutSeconds,
            DrainProgressFile progressFile,
            long takeOverMillis,
            Consumer<String> output,
            Runnable halt) {
        this.timeoutSeconds =
                timeoutSeconds == null ? WorkerDrain.DEFAULT_TIMEOUT_SECONDS : timeoutSeconds;
        this.maxSeconds = timeoutSeconds == null ? WorkerDrain.MAX_DRAIN_SECONDS : timeoutSeconds;
        this.progressFile = progressFile;
        this.takeOverMillis = takeOverMillis;
        this.output = output;
        this.halt = halt;
    }

    /**
     * Registers the signal handlers until {@link #close}.
     *
     * @param parentHandlesInterrupt whether a parent process handles Ctrl-C
     */
    void installSignalHandlers(boolean parentHandlesInterrupt) {
        WatchdogLink.onSignal(signal -> receive(signal, true));
        register(Signal.TERM);
        if (!parentHandlesInterrupt) {
            register(Signal.INT);
        }
        if (WindowsProcess.IS_WINDOWS) {
            WindowsProcess.onClose(this::onWindowClosed);
        } else {
            register(Signal.HUP);
        }
    }

    private void register(Signal signal) {
        previousHandlers.put(
                signal.name(), Signals.register(signal.name(), () -> receive(signal, false)));
    }

    /**
     * A signal to the process group arrives twice, directly and from the watchdog, and counts once.
     */
    void receive(Signal signal, boolean forwarded) {
        if (signal == Signal.HUP) {
            request();
        } else if (forwarded
                ? signalBalance.decrementAndGet() < 0
                : signalBalance.incrementAndGet() > 0) {
            if (signal == Signal.INT) {
                onInterrupt();
            } else {
                onSignal();
            }
        }
    }

    /**
     * Provides the worker to drain; an earlier signal waits for this call.
     *
     * @param worker ends pausing and resuming, and returns the worker unless it is stopped
     */
    void setWorker(Supplier<Optional<WorkerNode>> worker) {
        takeOver.complete(worker);
    }

    /** True once a signal has arrived. */
    boolean isRequested() {
        return requested.get();
    }

    @Override
    public void close() {
        previousHandlers.forEach(Signals::unregister);
        progressFile.delete();
        takenOver.countDown();
    }

    /** Waits up to {@code millis} for the shutdown to finish; returns whether it has. */
    boolean await(long millis) throws InterruptedException {
        return finished.await(millis, TimeUnit.MILLISECONDS);
    }

    /** Starts to drain, unless that is under way: a closing terminal may send its signal twice. */
    void request() {
        if (requested.compareAndSet(false, true)) {
            leave(true);
        }
    }

    private void onWindowClosed() {
        Thread.ofPlatform().daemon().name("sahkar-window-closed").start(this::request);
        try {
            var _ = await(WINDOW_CLOSE_MILLIS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Handles Ctrl-C. */
    void onInterrupt() {
        interactive = true;
        onSignal();
    }

    /** The longest time that the requested drain may take. */
    long limitSeconds() {
        return interactive || progressFile.exists() ? maxSeconds : timeoutSeconds;
    }

    /** Handles a signal. May block, because each signal has its own thread. */
    void onSignal() {
        leave(requested.compareAndSet(false, true));
    }

    private void leave(boolean first) {
        if (first) {
            WatchdogLink.report(Event.STOPPING, "");
            Thread.ofPlatform().daemon().name("sahkar-departure").start(this::drain);
        } else {
            output.accept("Leaving immediately");
            forceStop();
        }
        try {
            if (!awaitTakeOver(first ? timeoutSeconds : 0)) {
                output.accept("Bye");
                halt.run();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Waits for a start or stop that is under way; false on timeout. */
    private boolean awaitTakeOver(long seconds) throws InterruptedException {
        if (!takenOver.await(takeOverMillis, TimeUnit.MILLISECONDS) && seconds > 0) {
            output.accept(
                    "Leaving once the worker has started or stopped. Press Ctrl-C again to leave now");
        }
        return takenOver.await(seconds, TimeUnit.SECONDS);
    }

    private void forceStop() {
        forced = true;
        WorkerNode node = draining;
        if (node != null) {
            node.abortDrain();
        }
    }

    private void drain() {
        try {
            WorkerNode node = takeOver.join().get().orElse(null);
            takenOver.countDown();
            if (node == null) {
                output.accept("Bye");
                return;
            }
            draining = node;
            int sessions = node.sessions();
            if (timeoutSeconds == 0 || forced) {
                forceStop();
            } else if (sessions > 0) {
                output.accept(
                        "Leaving: handing over %s, for at most %s. Press Ctrl-C again to leave immediately"
                                .formatted(formatSessions(sessions), formatLimit()));
            }
            long startNanos = System.nanoTime();
            boolean drained =
                    node.leave(
                            TimeUnit.SECONDS.toMillis(timeoutSeconds),
                            TimeUnit.SECONDS.toMillis(limitSeconds()),
                            progress -> {
                                explainWait(
                                        progress.stillServing(), System.nanoTime() - startNanos);
                                showProgress(progress, System.nanoTime() - startNanos);
                            });
            if (drained || forced) {
                output.accept(
                        drained && sessions > 0
                                ? "All sessions handed over or finished. Bye"
                                : "Bye");
            } else {
                output.accept(
                        "The drain timed out. %s could not be handed over and will be rerouted. Bye"
                                .formatted(formatSessions(node.sessions())));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            forceStop();
            finished.countDown();
        }
    }

    /**
     * Reports once which shards delay the shutdown, after the coordinators have had time to replan.
     */
    private void explainWait(List<ShardKey> unreplicated, long elapsedNanos) {
        if (unreplicated.isEmpty() || explained || elapsedNanos < EXPLAIN_AFTER_NANOS) {
            return;
        }
        explained = true;
        String shards =
                unreplicated.stream()
                        .map(WorkerShutdown::formatShard)
                        .collect(Collectors.joining(", "));
        output.accept(
                "Waiting up to %s for other workers to take over what only this worker serves: %s. Press Ctrl-C again to leave immediately"
                        .formatted(formatLimit(), shards));
    }

    private String formatLimit() {
        long limit = limitSeconds();
        return limit == timeoutSeconds ? limit + " s" : TimeUnit.SECONDS.toHours(limit) + " hours";
    }

    private void showProgress(WorkerDrain.Progress progress, long elapsedNanos) {
        if (elapsedNanos - progressShownNanos < PROGRESS_INTERVAL_NANOS) {
            return;
        }
        progressShownNanos = elapsedNanos;
        String line =
                "Leaving for %s: %s"
                        .formatted(
                                HumanFormat.duration(TimeUnit.NANOSECONDS.toMillis(elapsedNanos)),
                                describe(progress));
        output.accept(line);
        if (progressFile.exists()) {
            progressFile.write(line);
        }
    }

    private static String describe(WorkerDrain.Progress progress) {
        if (progress.movingSessions() > 0) {
            return "handing over " + formatSessions(progress.movingSessions());
        }
        if (progress.remainingBytes() > 0) {
            return "other workers have %d MB left to download"
                    .formatted(Math.ceilDiv(progress.remainingBytes(), 1_000_000));
        }
        return progress.loading()
                ? "another worker is loading its layers"
                : "waiting for other workers to take over";
    }

    static String formatShard(ShardKey shard) {
        return "%s layers %s"
                .formatted(
                        shard.modelId().replaceFirst("@.*", ""), HumanFormat.blocks(shard.span()));
    }

    private static String formatSessions(int sessions) {
        return sessions == 1 ? "1 session" : sessions + " sessions";
    }
}
