package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.engine.SteppedEngine;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import coop.sahkar.worker.warmup.ArithmeticStage;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * A serving shard: the production engine over a fake arithmetic model, with simulated compute time.
 * Messages that arrive during a batch wait in the mailbox.
 */
final class VirtualStage implements StageInbox {
    private static final int MAX_ROWS = 128;
    private static final int MAX_SEQUENCES = 64;
    private static final long NANOS_PER_MILLI = TimeUnit.MILLISECONDS.toNanos(1);

    /** This many prompt rows add the time of decoding one token. */
    private static final int ROWS_PER_DECODE_TIME = 16;

    private final VirtualWorker worker;
    private final VirtualShard shard;
    private final World world;
    private final ArithmeticStage model;
    private final SteppedEngine engine;
    private boolean computing;
    private long nextWakeUpMillis = Long.MAX_VALUE;
    private boolean closed;

    VirtualStage(VirtualWorker worker, VirtualShard shard, World world) {
        this.worker = worker;
        this.shard = shard;
        this.world = world;
        ModelManifest manifest = world.model(shard.key.modelId()).manifest();
        this.model =
                new ArithmeticStage(
                        new StageShape(
                                shard.key.span(),
                                manifest.blockCount(),
                                world.scenario().realSize() == null
                                        ? ArithmeticStage.WIDTH
                                        : manifest.width(),
                                ArithmeticStage.VOCABULARY_SIZE,
                                shard.kvCells,
                                MAX_SEQUENCES,
                                MAX_ROWS),
                        manifest.architecture().equals(SimulatedModels.HYBRID));
        this.engine =
                new SteppedEngine(
                        new LoadedStage(model, new LetterVocabulary()),
                        worker.directory(),
                        world.scenario().engineLimits(),
                        worker.logStorage(),
                        BatchPolicy.DEFAULT,
                        rerouting(),
                        world::nowNanos);
    }

    private RouteProvider rerouting() {
        return (request, callback) -> {
            for (String id : new TreeSet<>(request.lost())) {
                world.invariants().checkDeclaredLost(world, id, request.cause().message());
            }
            new VirtualRepairCall(
                            worker,
                            request,
                            (RerouteResult reroute) -> {
                                callback.accept(reroute);
                                step();
                            })
                    .tryNextCoordinator();
        };
    }

    VirtualShard shard() {
        return shard;
    }

    ArithmeticStage model() {
        return model;
    }

    SteppedEngine engine() {
        return engine;
    }

    @Override
    public boolean offer(StageMessage message) {
        if (closed) {
            return true; // dropped: the session ended with the stage
        }
        boolean accepted = engine.offer(message);
        world.invariants().checkQueues(world, worker);
        step();
        return accepted;
    }

    boolean start(GenerationStart start) {
        boolean accepted = engine.start(start);
        step();
        return accepted;
    }

    void cancel(SessionId session, int epoch) {
        engine.cancel(session, epoch);
        step();
    }

    @Override
    public void onPeerLost(String workerId, String reason) {
        engine.onPeerLost(workerId, reason);
        step();
    }

    /** Migrates the sessions to other workers where possible. */
    void leave() {
        engine.leave();
        step();
    }

    void drain() {
        engine.drain();
        step();
    }

    /** Closes gracefully and notifies the remaining sessions. */
    void close() {
        engine.close(
                Problem.of(Problem.Kind.WORKER_LOST, "The worker has stopped serving. Try again."));
        crash();
    }

    /** Stops without notifying any session. */
    void crash() {
        world.stats().addStageStats(engine.stats());
        closed = true;
    }

    private void step() {
        if (closed || computing || worker.isPaused()) {
            return;
        }
        boolean ready = engine.processMailbox();
        world.invariants().checkSessions(worker.id, this);
        if (ready) {
            computing = true;
            long millis = batchMillis(engine.schedule());
            worker.schedule(millis, () -> onBatchDone(millis));
            return;
        }
        if (shard.phase == ShardPhase.DRAINING && engine.stats().sessions() == 0) {
            worker.onShardDrained(shard);
        }
        long nanos = engine.idleNanos();
        if (!engine.isIdle()) {
            wakeUpWithin(Math.ceilDiv(engine.sleepNanos(), NANOS_PER_MILLI));
        } else if (nanos < Long.MAX_VALUE) {
            wakeUpWithin(Math.max(SteppedEngine.TICK_MILLIS, nanos / NANOS_PER_MILLI + 1));
        }
    }

    /** Schedules an engine step no later than {@code millis} from now. */
    private void wakeUpWithin(long millis) {
        long dueMillis = world.nowMillis() + millis;
        if (dueMillis >= nextWakeUpMillis) {
            return;
        }
        nextWakeUpMillis = dueMillis;
        worker.schedule(
                millis,
                () -> {
                    if (nextWakeUpMillis == dueMillis) {
                        nextWakeUpMillis = Long.MAX_VALUE;
                        step();
                    }
                });
    }

    private long batchMillis(int rows) {
        RealSize size = world.scenario().realSize();
        double decodes =
                size == null
                        ? 1 + (double) rows / ROWS_PER_DECODE_TIME
                        : rows * size.depthFactor(model.usedCells());
        double micros = shard.decodeMicros * worker.slowness() * decodes;
        return Math.max(1, Math.round(micros / 1000));
    }

    private void onBatchDone(long millis) {
        if (!closed) {
            computing = false;
            engine.compute(TimeUnit.MILLISECONDS.toNanos(millis));
            world.invariants().checkSessions(worker.id, this);
            step();
        }
    }
}
