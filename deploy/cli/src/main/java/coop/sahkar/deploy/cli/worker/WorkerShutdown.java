package coop.sahkar.deploy.cli.worker;

import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.store.piece.ShardKey;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jline.utils.Signals;
import org.jspecify.annotations.Nullable;

/**
 * Shuts down a worker on signals: the first Ctrl-C or SIGTERM drains its sessions to other workers,
 * and the second stops it immediately.
 */
final class WorkerShutdown {
    /** Coordinators replan within this time. */
    private static final long EXPLAIN_AFTER_NANOS = TimeUnit.SECONDS.toNanos(2);

    private final Supplier<Optional<WorkerNode>> takeOver;
    private final long timeoutSeconds;
    private final Consumer<String> output;
    private final AtomicBoolean requested = new AtomicBoolean();
    private final CountDownLatch finished = new CountDownLatch(1);
    private volatile boolean forced;
    private volatile @Nullable WorkerNode draining;

    /** Accessed only by the draining thread. */
    private boolean explained;

    /**
     * Creates the handler.
     *
     * @param takeOver ends pausing and resuming, and returns the worker unless it is paused
     * @param timeoutSeconds how long sessions may take to migrate or finish
     * @param output prints a line for the donor
     */
    WorkerShutdown(
            Supplier<Optional<WorkerNode>> takeOver, long timeoutSeconds, Consumer<String> output) {
        this.takeOver = takeOver;
        this.timeoutSeconds = timeoutSeconds;
        this.output = output;
    }

    /**
     * Registers the signal handlers.
     *
     * @param parentHandlesInterrupt whether a parent process handles Ctrl-C
     */
    void installSignalHandlers(boolean parentHandlesInterrupt) {
        Signals.register("TERM", this::onSignal);
        if (!parentHandlesInterrupt) {
            Signals.register("INT", this::onSignal);
        }
    }

    /** Waits up to {@code millis} for the shutdown to finish; returns whether it has. */
    boolean await(long millis) throws InterruptedException {
        return finished.await(millis, TimeUnit.MILLISECONDS);
    }

    private void onSignal() {
        if (requested.compareAndSet(false, true)) {
            Thread.ofPlatform().name("sahkar-departure").start(this::drain);
        } else {
            output.accept("Leaving immediately");
            forceStop();
        }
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
            WorkerNode node = takeOver.get().orElse(null);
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
                        "Leaving: handing over %s, for at most %d s. Press Ctrl-C again to leave immediately"
                                .formatted(formatSessions(sessions), timeoutSeconds));
            }
            long startNanos = System.nanoTime();
            boolean drained =
                    node.leave(
                            TimeUnit.SECONDS.toMillis(timeoutSeconds),
                            unreplicated ->
                                    explainWait(unreplicated, System.nanoTime() - startNanos));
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
                "Waiting up to %d s for other workers to take over what only this worker serves: %s. Press Ctrl-C again to leave immediately"
                        .formatted(timeoutSeconds, shards));
    }

    private static String formatShard(ShardKey shard) {
        return "%s layers %s"
                .formatted(
                        shard.modelId().replaceFirst("@.*", ""), HumanFormat.blocks(shard.span()));
    }

    private static String formatSessions(int sessions) {
        return sessions == 1 ? "1 session" : sessions + " sessions";
    }
}
