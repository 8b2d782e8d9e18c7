package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.ShardCache;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageFactory;
import coop.sahkar.worker.stage.StageLostException;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.stage.Vocabulary;
import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs one loaded shard. A single platform thread loads, owns and closes it; all other threads use
 * its mailbox. The loop drains the mailbox, computes one batch from the rows of all sessions and
 * sends the outputs; it sleeps only when there is nothing to compute.
 */
public final class StageEngine extends EngineInbox implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(StageEngine.class);

    /** Interval for checking stalls, idle sessions and unanswered requests. */
    static final long TICK_MILLIS = 50;

    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(TICK_MILLIS);

    /** The longest sleep while a prefix is cached: the injected clock may jump past its expiry. */
    private static final long MAX_IDLE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Times batches and paces the loop, which must keep turning when the injected clock stops. */
    private static final Time HARDWARE = Time.system();

    private final Time time;
    private final String name;
    private final StageFactory factory;
    private final Links links;
    private final EngineLimits limits;
    private final LogStorage logs;
    private final BatchPolicy policy;
    private final EngineListener listener;

    private final StageMetrics meter;
    private final CompletableFuture<StageShape> shape = new CompletableFuture<>();
    private final CompletableFuture<@Nullable Vocabulary> vocabulary = new CompletableFuture<>();
    private final Thread thread;

    /** Events taken from the mailbox but not yet handled. Confined to the engine's thread. */
    private final ArrayDeque<EngineEvent> pending = new ArrayDeque<>();

    private @Nullable ShardCache cache;
    private Set<StageMetrics> workerStages = ConcurrentHashMap.newKeySet();
    private volatile EngineState state = EngineState.LOADING;

    /**
     * Creates an engine; call {@link #launch} to start it.
     *
     * @param name for the thread and the log
     * @param factory loads the shard, on the engine's thread
     * @param links connections to other stages
     * @param logs storage for boundary logs
     * @param listener notified of state changes
     * @param rerouting requests replacement routes for a head
     * @param time the clock for all timeouts; its factor replaces that of {@code limits}
     */
    public StageEngine(
            String name,
            StageFactory factory,
            Links links,
            EngineLimits limits,
            LogStorage logs,
            BatchPolicy policy,
            EngineListener listener,
            RouteProvider rerouting,
            Time time) {
        super(limits, rerouting);
        this.time = time;
        this.name = name;
        this.factory = factory;
        this.links = links;
        this.limits = limits.withTimeoutFactor(time.timeoutFactor());
        this.meter = new StageMetrics(this.limits);
        this.logs = logs;
        this.policy = policy;
        this.listener = listener;
        this.thread = Thread.ofPlatform().name("stage-" + name).daemon(true).unstarted(this::run);
    }

    /**
     * Gives the engine a disk tier, and the sessions that wait there. Call it before the launch.
     */
    public void useCache(ShardCache shardCache) {
        cache = shardCache;
    }

    /**
     * Makes the engine give up idle-only work while any stage of its worker has other sessions.
     * Call it before the launch.
     *
     * @param stages a thread-safe set that the worker's engines share; each is in it while it
     *     serves
     */
    public void shareComputeWith(Set<StageMetrics> stages) {
        workerStages = stages;
    }

    /** Starts the thread, which loads the shard and then serves it. Call only once. */
    public void launch() {
        thread.start();
    }

    /**
     * The shard's shape, once it is loaded; completes exceptionally with a {@link StageException}
     * if it cannot be loaded.
     */
    public CompletableFuture<StageShape> shape() {
        return shape.copy();
    }

    @Override
    protected void onArrival(Ticket ticket) {
        // The other stages must not start another batch of flex work while this one ends its own.
        if (!ticket.kv().flex()) {
            meter.standardArrived = true;
        }
    }

    @Override
    public boolean offer(StageMessage message) {
        if (message instanceof StageMessage.Open open) {
            onArrival(open.ticket().ticket());
        }
        long now = time.nanoTime();
        Mailbox.OfferResult result = mailbox.offer(new EngineEvent.FromPeer(message, now));
        // After the offer, so that either this call or the next step sees the probe.
        answerProbeIfBusy(message, meter, links, now);
        return switch (result) {
            case ACCEPTED -> true;
            case FULL -> false;
            case CLOSED -> {
                // Backpressure on the peer would be pointless: the session ended with the engine.
                meter.droppedMessages.incrementAndGet();
                yield true;
            }
        };
    }

    /** True if the engine is working and within its batch's deadline. */
    public boolean isBusy() {
        return meter.isBusy(time.nanoTime());
    }

    /**
     * Keeps a batch that waits for the machine's compute threads from counting as hung, for this
     * long.
     */
    public void excuseDelay(Duration delay) {
        meter.excuseUntil(time.nanoTime() + delay.toNanos());
    }

    /** True if the engine is working, and past its batch's deadline. */
    public boolean isOverdue() {
        return meter.isOverdue(time.nanoTime());
    }

    public EngineState state() {
        return state;
    }

    /** Returns the current statistics; all zero until the shard is loaded. */
    public StageStats stats() {
        boolean loaded = shape.isDone() && !shape.isCompletedExceptionally();
        int cells = loaded ? shape.join().kvCells() : 0;
        return meter.snapshot(cells, mailbox.queuedRows(), time.nanoTime());
    }

    /**
     * Fails all running sessions, frees the shard and waits for that, for at most {@link
     * EngineLimits#closeTimeoutMillis}.
     */
    @Override
    public void close() {
        mailbox.put(new EngineEvent.Stop());
        if (thread == Thread.currentThread() || thread.getState() == Thread.State.NEW) {
            return;
        }
        long closeMillis = limits.scaleTimeout(limits.closeTimeoutMillis());
        try {
            if (!thread.join(Duration.ofMillis(closeMillis))) {
                LOG.warn("{}: still computing after {} ms", name, closeMillis);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void run() {
        EngineState finalState = EngineState.STOPPED;
        String failure = "";
        try {
            transitionTo(EngineState.LOADING, "");
            LoadedStage loaded = factory.open();
            try (Stage stage = loaded.stage()) {
                vocabulary.complete(loaded.vocabulary());
                shape.complete(stage.shape());
                serve(loaded);
            }
        } catch (StageException | StageLostException e) {
            finalState = EngineState.FAILED;
            failure = String.valueOf(e.getMessage());
            failLoading(e);
        } catch (InterruptedException e) {
            LOG.info("{}: interrupted, stopping", name);
        } catch (Throwable e) { // single handler for all internal errors
            LOG.error("{}: the engine failed", name, e);
            finalState = EngineState.FAILED;
            failure = "Internal error in the stage engine: " + e + ". See the worker's log.";
            failLoading(e);
        }
        rejectPending(finalState);
        transitionTo(finalState, failure);
    }

    private void failLoading(Throwable failure) {
        shape.completeExceptionally(failure);
        vocabulary.completeExceptionally(failure);
    }

    private void serve(LoadedStage loaded) throws InterruptedException {
        try (Arena arena = Arena.ofConfined()) {
            StageShape stageShape = loaded.stage().shape();
            BatchInput rows = new BatchInput(arena, stageShape.maxRows(), stageShape.width());
            StageCore core =
                    new StageCore(
                            loaded,
                            rows,
                            links,
                            limits,
                            logs,
                            policy,
                            meter,
                            time::nanoTime,
                            this::requestRoute);
            BatchExecutor executor =
                    new BatchExecutor(
                            core, loaded.stage(), links, meter, time::nanoTime, HARDWARE::nanoTime);
            if (cache != null) {
                core.table().attachDisk(cache, time::nanoTime);
            }
            transitionTo(EngineState.SERVING, "");
            Problem stopped =
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "The worker has stopped serving " + name + ". Try again.");
            try {
                workerStages.add(meter);
                loop(core, executor);
            } catch (RuntimeException | Error e) {
                core.table().detachDisk();
                throw e;
            } finally {
                workerStages.remove(meter);
                failAll(core, stopped);
            }
        }
    }

    private void failAll(StageCore core, Problem problem) {
        try {
            core.failAll(problem);
        } catch (RuntimeException e) {
            // Must not mask the original failure.
            LOG.error("{}: could not notify some sessions of the shutdown", name, e);
        }
    }

    private void loop(StageCore core, BatchExecutor executor) throws InterruptedException {
        long lastTickNanos = HARDWARE.nanoTime();
        boolean computed = false;
        while (true) {
            if (!processMailbox(core, computed)) {
                return;
            }
            long now = HARDWARE.nanoTime();
            if (now - lastTickNanos >= TICK_NANOS) {
                lastTickNanos = now;
                core.tick();
                meter.markIdle(); // an eviction to disk marks the engine busy
            }
            meter.standardArrived = false;
            if (meter.hasFlexSessions()
                    && workerStages.stream().anyMatch(StageMetrics::hasStandardSessions)) {
                core.preemptFlex();
            }
            core.speculate();
            computed = core.hasWork();
            if (computed) {
                step(executor);
            } else {
                core.emitTokens();
            }
        }
    }

    /** Computes a batch, after answering the probes that would have to wait for it. */
    private void step(BatchExecutor executor) {
        long now = time.nanoTime();
        meter.markBusy(0, now);
        mailbox.probes().forEach(probe -> answerProbeIfBusy(probe, meter, links, now));
        executor.step();
        meter.markIdle();
    }

    /** Handles all queued events, blocking first if there is no work; false once stopped. */
    private boolean processMailbox(StageCore core, boolean mayHaveWork)
            throws InterruptedException {
        long wait =
                mayHaveWork
                        ? 0
                        : core.sessions().isEmpty() ? idleNanos(core) : core.sleepNanos(TICK_NANOS);
        pending.addAll(mailbox.take(core.waitingRows(), wait));
        while (!pending.isEmpty()) {
            if (!accept(core, pending.removeFirst())) {
                return false;
            }
        }
        return true;
    }

    private static long idleNanos(StageCore core) {
        long nanos = core.idleNanos();
        return nanos == Long.MAX_VALUE ? nanos : Math.clamp(nanos, TICK_NANOS, MAX_IDLE_NANOS);
    }

    private boolean accept(StageCore core, EngineEvent event) {
        meter.markBusy(0, time.nanoTime()); // restoring a long chat's KV cache also takes time
        try {
            event.dispatch(core);
        } finally {
            meter.markIdle();
        }
        if (event instanceof EngineEvent.Drain) {
            transitionTo(EngineState.DRAINING, "");
        }
        return !(event instanceof EngineEvent.Stop);
    }

    private void rejectPending(EngineState finalState) {
        Problem problem =
                Problem.of(
                        Problem.Kind.WORKER_LOST,
                        "The worker does not serve %s (%s). Try again."
                                .formatted(name, finalState));
        pending.addAll(mailbox.close());
        for (EngineEvent event : pending) {
            if (event instanceof EngineEvent.Start(GenerationStart generation)) {
                GenerationManager.reject(generation, problem);
            }
        }
    }

    private void transitionTo(EngineState next, String failure) {
        state = next;
        try {
            listener.onStateChanged(next, failure);
        } catch (RuntimeException e) {
            LOG.error("{}: its listener threw at {}", name, next, e);
        }
    }
}
