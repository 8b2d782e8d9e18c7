package coop.sahkar.worker.engine;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.boundarylog.FakeDisk;
import coop.sahkar.worker.boundarylog.LogStorage;
import coop.sahkar.worker.diskcache.DiskCache;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.ShardCache;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.engine.session.StageSession;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.GenerationProfile;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.Open;
import coop.sahkar.worker.stage.TailSecrets;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.lang.foreign.Arena;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.IntToLongFunction;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/**
 * Simulates stages connected by in-memory links, on one thread and in virtual time. A seed decides
 * which link delivers and which stage computes next. Like real links, each one preserves order.
 */
public final class RingSimulation {
    private static final long STEP_NANOS = TimeUnit.MICROSECONDS.toNanos(100);
    private static final long DISTANT_STEP_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final int DISTANT_MICROS = 200_000;
    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
    private static final int MAX_STEPS = 2_000_000;

    public final Map<String, Worker> workers = new LinkedHashMap<>();
    public final List<StageMessage> sent = new ArrayList<>();
    private final Map<String, ArrayDeque<StageMessage>> links = new LinkedHashMap<>();
    private final Set<String> broken = new LinkedHashSet<>();
    private final Set<String> frozen = new LinkedHashSet<>();
    private final Set<String> cut = new LinkedHashSet<>();
    private final Random random;
    private final Random congestion;
    private final EngineLimits limits;
    private final BatchPolicy policy;
    private final ArrayDeque<Runnable> callbacks = new ArrayDeque<>();
    public RouteProvider routing = RouteProvider.NONE;

    /** Transforms messages in transit. */
    public UnaryOperator<StageMessage> tamper = UnaryOperator.identity();

    private long logBytes = LogStorage.MEMORY_BYTES;
    private int diskPages;
    private int pageBytes = 1;
    private long offloadBytesPerPosition = Long.BYTES;
    private long nowNanos = 1;

    /** A worker whose incoming links stand for its mailbox, and so are never congested. */
    private String slowWorker = "";

    /** Whether workers that are added later have a recurrent state. */
    public boolean recurrent;

    /** Whether they prune a sliding window. */
    public boolean prunes;

    /** Whether workers that are added later have a KV cache for each sequence. */
    boolean separateCaches;

    /** The batch size of workers that are added later. */
    public int batchRows = FakeStage.ROWS;

    /** Selects the workers, of those added later, that upload weights for each batch. */
    public Predicate<RouteStage> uploadsWeights = _ -> false;

    /** The budget of the disk cache of workers that are added later. */
    public long cacheDiskBytes;

    /** Whether half of the generations have a draft model. */
    boolean drafting;

    /** Whether heads measure such a long round trip that they pipeline their drafts. */
    public boolean distant;

    /** Selects the messages that are lost, duplicated or delayed. */
    Predicate<StageMessage> unreliable = _ -> false;

    /** The number of times that a head waited for a draft model. */
    int draftWaits;

    /** A stage with its logs and metrics. */
    public final class Worker {
        public final RouteStage routeStage;
        final int kvCells;
        final int maxSequences;
        StageMetrics metrics = new StageMetrics(limits);
        public FakeStage stage;
        public FakeDisk disk;
        public LogStorage logs;
        public final FakeDisk cacheDisk = new FakeDisk(0, 1);
        public final DiskCache diskCache = cacheDisk.cache(cacheDiskBytes);
        public ShardCache shardCache = new ShardCache(diskCache);
        public StageCore core;
        public int largestBatch;
        private final BatchInput rows = new BatchInput(Arena.ofAuto(), batchRows, FakeStage.WIDTH);
        private final Links out =
                new Links() {
                    @Override
                    public void send(RouteStage to, StageMessage message) {
                        RingSimulation.this.send(routeStage.workerId(), to.workerId(), message);
                    }

                    @Override
                    public boolean isCongested(RouteStage to) {
                        String link = routeStage.workerId() + ">" + to.workerId();
                        return links.containsKey(link)
                                && !to.workerId().equals(slowWorker)
                                && congestion.nextInt(4) == 0;
                    }
                };

        Worker(RouteStage routeStage, int kvCells, int maxSequences) {
            this.routeStage = routeStage;
            this.kvCells = kvCells;
            this.maxSequences = maxSequences;
            this.stage = newStage();
            this.disk = new FakeDisk(diskPages, pageBytes);
            this.logs = newLogStorage();
            this.core = newCore();
        }

        private FakeStage newStage() {
            FakeStage created =
                    new FakeStage(
                            routeStage.span(), kvCells, maxSequences, recurrent, rows.capacity());
            created.prunes = prunes;
            created.uploadsWeights = uploadsWeights.test(routeStage);
            created.bytesPerPosition = offloadBytesPerPosition;
            created.separateCaches = separateCaches;
            return created;
        }

        private LogStorage newLogStorage() {
            return diskPages == 0
                    ? LogStorage.inMemory(logBytes)
                    : LogStorage.withDisk(logBytes, disk.disk);
        }

        /** Restarts with an empty KV cache and no sessions. */
        public void restart() {
            diskCache.setEnabled(false);
            diskCache.setEnabled(true);
            shardCache = new ShardCache(diskCache);
            metrics = new StageMetrics(limits);
            stage = newStage();
            disk = new FakeDisk(diskPages, pageBytes);
            logs = newLogStorage();
            core = newCore();
        }

        /** Unloads the shard, as for a pause or a model swap. */
        public void unload() {
            core.failAll(Problem.of(Problem.Kind.WORKER_LOST, "The shard is unloaded."));
        }

        /** Loads the shard again in the same process. */
        public void load() {
            metrics = new StageMetrics(limits);
            stage = newStage();
            core = newCore();
        }

        void compute() {
            int before = stage.computedRows();
            new BatchExecutor(core, stage, out, metrics, () -> nowNanos, () -> nowNanos).step();
            largestBatch = Math.max(largestBatch, stage.computedRows() - before);
        }

        /** True if a session has rows to prefill or replay, and its credit window is full. */
        public boolean awaitsCredit(SessionId id) {
            StageSession session = core.table().find(id);
            return session != null
                    && (session.downstreamState().isResending()
                            || (session.waitingRows() > 0 && !session.isDecoding()))
                    && session.downstreamState().window().freeRows() == 0;
        }

        public StageStats stats() {
            return metrics.snapshot(kvCells, core.waitingRows(), nowNanos);
        }

        private void requestRoute(RouteRequest request) {
            routing.requestRoute(
                    request, result -> callbacks.add(() -> core.onRerouted(request, result)));
        }

        private StageCore newCore() {
            LoadedStage loaded = new LoadedStage(stage, new LetterVocabulary());
            StageCore created =
                    new StageCore(
                            loaded,
                            rows,
                            out,
                            limits,
                            logs,
                            policy,
                            metrics,
                            () -> nowNanos,
                            this::requestRoute);
            created.table().attachDisk(shardCache, () -> nowNanos);
            return created;
        }
    }

    public RingSimulation(long seed, EngineLimits limits, BatchPolicy policy) {
        this.random = new Random(seed);
        this.congestion = new Random(~seed);
        this.limits = limits;
        this.policy = policy;
    }

    public RingSimulation(long seed) {
        this(seed, EngineLimits.DEFAULT, new BatchPolicy(8, 3));
    }

    /** Limits the boundary logs of workers that are added later. */
    public RingSimulation logs(long memoryBytes, int pages, int bytesPerPage) {
        logBytes = memoryBytes;
        diskPages = pages;
        pageBytes = bytesPerPage;
        return this;
    }

    /** Sets the size of an offloaded KV position for workers that are added later. */
    public RingSimulation withOffloadBytes(long bytesPerPosition) {
        offloadBytesPerPosition = bytesPerPosition;
        return this;
    }

    public RingSimulation with(List<RouteStage> route, int kvCells, int maxSequences) {
        for (RouteStage routeStage : route) {
            workers.put(routeStage.workerId(), new Worker(routeStage, kvCells, maxSequences));
        }
        return this;
    }

    public Worker worker(String id) {
        Worker worker = workers.get(id);
        if (worker == null) {
            throw new AssertionError("no worker " + id);
        }
        return worker;
    }

    /** Makes each batch of a worker take the given virtual time. */
    public void setBatchMicros(String id, long micros) {
        setBatchMicros(id, _ -> micros);
    }

    /** Makes the virtual time of a worker's batch depend on its number of rows. */
    public void setBatchMicros(String id, IntToLongFunction micros) {
        Worker worker = worker(id);
        worker.stage.beforeCompute =
                () ->
                        elapse(
                                TimeUnit.MICROSECONDS.toNanos(
                                        micros.applyAsLong(worker.rows.count())));
    }

    /** Lets virtual time pass inside a step. */
    void elapse(long nanos) {
        nowNanos += nanos;
    }

    public void start(GenerationStart start) {
        StageCore head = worker(start.ticket().ticket().head().workerId()).core;
        if (distant && (drafting || random.nextBoolean())) {
            start.drafter()
                    .setDraftSource(
                            new RandomizedTreeSource(start, random, callbacks::add).source());
        } else if (drafting && random.nextBoolean()) {
            Runnable onDraftWait =
                    () -> {
                        draftWaits++;
                        callbacks.add(() -> head.onDraftReady(start.ticket().ticket().session()));
                    };
            start.drafter()
                    .setDraftSource(
                            new RandomizedDraftSource(start, random, () -> nowNanos, onDraftWait));
        }
        head.start(start);
    }

    /** Opens a session again at a restarted stage, with the secrets that its head has sent. */
    public void reopen(SealedTicket ticket, int stage, Sampling sampling) {
        TailSecrets secrets = null;
        for (StageMessage message : sent) {
            if (message instanceof Open open && open.ticket().equals(ticket)) {
                secrets = open.secrets();
            }
        }
        worker(ticket.ticket().stages().get(stage).workerId())
                .core
                .accept(
                        new Open(
                                ticket,
                                stage,
                                sampling,
                                CachedPrefix.NONE,
                                secrets,
                                GenerationProfile.NONE),
                        1);
    }

    /** Drops all messages in flight to and from a worker, and notifies its peers. */
    public void kill(String id) {
        broken.add(id);
        links.entrySet().removeIf(link -> touches(link.getKey(), id));
        workers.values().stream()
                .filter(worker -> !worker.routeStage.workerId().equals(id))
                .forEach(worker -> worker.core.onPeerLost(id, "killed by the test"));
    }

    /** True if a worker is neither killed nor paused. */
    boolean isRunning(String id) {
        return isAlive(id) && !frozen.contains(id);
    }

    /** True if a worker has not been killed. */
    boolean isAlive(String id) {
        return workers.containsKey(id) && !broken.contains(id);
    }

    /** Pauses a worker like SIGSTOP: its links stay open, but it processes nothing. */
    public void freeze(String id) {
        frozen.add(id);
    }

    /** Resumes a paused worker. */
    public void thaw(String id) {
        frozen.remove(id);
    }

    /** Silently drops all current and future messages from one worker to another. */
    public void cut(String from, String to) {
        cut.add(from + ">" + to);
        links.remove(from + ">" + to);
    }

    /** Runs one random step; returns false if the ring is idle. */
    public boolean step() {
        nowNanos += distant ? DISTANT_STEP_NANOS : STEP_NANOS;

        List<Runnable> choices = new ArrayList<>();
        if (!callbacks.isEmpty()) {
            choices.add(() -> callbacks.removeFirst().run());
        }
        links.forEach((link, queue) -> {
            if (!frozen.contains(receiver(link))) {
                choices.add(() -> deliver(link, queue));
            }
        });
        for (Worker worker : workers.values()) {
            if (isRunning(worker.routeStage.workerId())) {
                worker.core.speculate();
            }
            if (isRunning(worker.routeStage.workerId()) && worker.core.hasWork()) {
                choices.add(worker::compute);
            }
            if (isRunning(worker.routeStage.workerId()) && !worker.disk.tasks.isEmpty()) {
                choices.add(worker.disk::step);
            }
        }
        if (choices.isEmpty()) {
            return false;
        }
        choices.get(random.nextInt(choices.size())).run();
        return true;
    }

    /**
     * Runs the ring until it is idle, with one worker so slow that the others finish all their work
     * during each of its batches. Returns the rows of those batches.
     */
    public List<Integer> settleWithSlowWorker(String id) {
        Worker slow = worker(id);
        List<Integer> batches = new ArrayList<>();
        slowWorker = id;
        freeze(id);
        slow.stage.beforeCompute = this::settle;
        for (int i = 0; i < MAX_STEPS; i++) {
            for (String link : List.copyOf(links.keySet())) {
                while (receiver(link).equals(id) && links.containsKey(link)) {
                    deliver(link, Objects.requireNonNull(links.get(link)));
                }
            }
            if (slow.core.hasWork()) {
                int before = slow.stage.computedRows();
                slow.compute();
                batches.add(slow.stage.computedRows() - before);
            } else if (!step()) {
                break;
            }
        }
        slow.stage.beforeCompute = null;
        slowWorker = "";
        thaw(id);
        return batches;
    }

    /** Runs steps until the ring is idle. */
    public void settle() {
        for (int i = 0; i < MAX_STEPS; i++) {
            if (!step()) {
                return;
            }
        }
        throw new AssertionError("the ring never becomes idle");
    }

    /** Advances the clock tick by tick, and runs the ring until it is idle after each tick. */
    public void advance(long millis) {
        long until = nowNanos + TimeUnit.MILLISECONDS.toNanos(millis);
        while (nowNanos < until) {
            tick(TimeUnit.NANOSECONDS.toMillis(TICK_NANOS));
            settle();
        }
    }

    /** Advances the clock and ticks once; messages and batches stay where they are. */
    public void tick(long millis) {
        nowNanos += TimeUnit.MILLISECONDS.toNanos(millis);

        for (Worker worker : workers.values()) {
            if (isRunning(worker.routeStage.workerId())) {
                worker.core.tick();
            }
        }
    }

    /** Queues a message. Each send to a killed worker reports the loss to the sender instead. */
    private void send(String from, String to, StageMessage message) {
        if (broken.contains(from) || !workers.containsKey(to)) {
            return;
        }
        if (broken.contains(to)) {
            callbacks.add(() -> worker(from).core.onPeerLost(to, "the link failed recently"));
        } else if (!cut.contains(from + ">" + to)) {
            sent.add(message);
            Runnable transmit =
                    () ->
                            links.computeIfAbsent(from + ">" + to, _ -> new ArrayDeque<>())
                                    .add(tamper.apply(message));
            int fate = unreliable.test(message) ? random.nextInt(3) : -1; // lost, late, duplicated
            if (fate > 0) {
                callbacks.add(transmit);
            }
            if (fate != 0 && fate != 1) {
                transmit.run();
            }
        }
    }

    private void deliver(String link, ArrayDeque<StageMessage> queue) {
        StageMessage message = queue.removeFirst();
        if (queue.isEmpty()) {
            links.remove(link);
        }
        // All stages share one clock, so real delays would add up and run into timeouts.
        if (distant && message instanceof StageMessage.CostSurvey survey) {
            message =
                    new StageMessage.CostSurvey(
                            survey.session(),
                            survey.epoch(),
                            survey.round(),
                            survey.cost(),
                            survey.hops(),
                            -DISTANT_MICROS);
        }
        worker(receiver(link)).core.accept(message, nowNanos);
    }

    private static String receiver(String link) {
        return link.substring(link.indexOf('>') + 1);
    }

    private static boolean touches(String link, String id) {
        return link.startsWith(id + ">") || link.endsWith(">" + id);
    }
}
