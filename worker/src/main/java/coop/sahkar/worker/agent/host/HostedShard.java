package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.v1.LoadTestResult;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.encoder.EncoderEngine;
import coop.sahkar.worker.engine.StageEngine;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.LayerProbe;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A shard and its open resources. Modified only by the shard host's thread. */
final class HostedShard {
    private static final Logger LOG = LoggerFactory.getLogger(HostedShard.class);

    final ShardStateMachine.Instance instance;
    final DesiredShard spec;
    final Cancellation cancellation = new Cancellation();

    /** Set by the engine's thread after loading. */
    final LoadedWeights weights = new LoadedWeights();

    /** This head's draft model; holds null if there is none. */
    final AtomicReference<@Nullable DraftModel> draft = new AtomicReference<>();

    /** Why the assigned draft model is not running; empty if there is no problem. */
    volatile String draftProblem = "";

    /** Why this head does not encode the model's images; empty if it does, or need not. */
    volatile String projectorProblem = "";

    /** Empty unless its model has had a load test, or has crashed a load. */
    volatile LoadTestResult loadTest = LoadTestResult.getDefaultInstance();

    // Copied from the state machine after its effects were performed; see update().
    volatile ShardPhase phase = ShardPhase.FETCHING;
    volatile String failure = "";
    volatile long memoryBytes;

    /** The rows computed at the last tick of its drain; -1 before the first. */
    private long drainRows = -1;

    private boolean wasBusy;

    private int overdueTicks;

    volatile ShardFetcher.@Nullable Fetched fetched;
    volatile @Nullable StageEngine engine;

    /** Takes the place of the engine if the model is an encoder. */
    @Nullable EncoderEngine encoder;

    /** Set while it loads, unless its weights cannot be probed. */
    volatile @Nullable LayerProbe probe;

    /** The largest share by which a self-test's results on a GPU have differed. */
    volatile OptionalDouble differenceFromCpu = OptionalDouble.empty();

    /** The planned and the used memory; empty until it is loaded. */
    volatile String memoryReport = "";

    /** True if its load was cancelled, which is no failure to report. */
    private volatile boolean abandoned;

    /** Written by fetch threads. */
    volatile long bytesDone;

    volatile long bytesTotal;

    /** Set when its model is published again, until its files have been found intact. */
    volatile boolean awaitsScrub;

    HostedShard(ShardStateMachine.Instance instance) {
        this.instance = instance;
        this.spec = instance.spec();
    }

    ShardKey key() {
        return spec.key();
    }

    /** Publishes the machine's state, the phase last, so that readers see what belongs to it. */
    void update(ShardStateMachine.Snapshot snapshot) {
        memoryBytes = snapshot.memoryBytes();
        if (snapshot.phase() == ShardPhase.SERVING) {
            abandoned = false;
        }
        if (!abandoned || snapshot.phase() != ShardPhase.FAILED) {
            failure = snapshot.failure();
            phase = snapshot.phase();
        }
    }

    /** Ends a load that is under way, since a large shard takes minutes. */
    void cancelLoad() {
        abandoned = true;
    }

    boolean isOutgoing() {
        ShardPhase current = phase;
        return current == ShardPhase.DRAINING || current == ShardPhase.DRAINED;
    }

    boolean isLoadCancelled() {
        return abandoned || cancellation.isCancelled();
    }

    ShardStatus status() {
        ShardPhase current = phase;
        DraftModel draftModel = draft.get();
        return new ShardStatus(
                key(),
                current,
                awaitsScrub && current == ShardPhase.SERVING ? 0 : bytesDone,
                bytesTotal,
                failure,
                stats(),
                draftModel == null ? "" : draftModel.name(),
                draftProblem,
                imageEncoder().isPresent(),
                projectorProblem,
                loadTest,
                Optional.ofNullable(fetched)
                        .map(ShardFetcher.Fetched::chatTemplate)
                        .map(ChatTemplate::reasoningSupport)
                        .orElse(null));
    }

    Optional<ImageEncoder> imageEncoder() {
        return Optional.ofNullable(weights.get()).flatMap(StageLoader.Loaded::imageEncoder);
    }

    void onProjectorFailed(String problem) {
        projectorProblem = problem;
        LOG.warn("{} will serve text only: {}", key().description(), problem);
    }

    /** Returns null before loading starts. */
    @Nullable StageStats stats() {
        StageEngine stage = engine;
        EncoderEngine encoding = encoder;
        if (encoding != null) {
            return encoding.stats(spec.kvCells());
        }
        return stage == null ? null : stage.stats();
    }

    /** Returns for how many consecutive calls its engine's work has been overdue. */
    int countOverdueTicks() {
        StageEngine stage = engine;
        boolean overdue =
                stage != null ? stage.isOverdue() : encoder != null && encoder.isOverdue();
        overdueTicks = overdue ? overdueTicks + 1 : 0;
        return overdueTicks;
    }

    /** True if it is draining, and is computing or has computed since the last call. */
    boolean advancesDrain() {
        StageStats stats = phase == ShardPhase.DRAINING ? stats() : null;
        if (stats == null) {
            return false;
        }
        boolean busy = engine != null && engine.isBusy();
        // A single busy tick may be only a probe, which stalled sessions get too.
        boolean advanced =
                (drainRows >= 0 && stats.rowsComputed() > drainRows) || (busy && wasBusy);
        drainRows = stats.rowsComputed();
        wasBusy = busy;
        return advanced;
    }

    /** Closes all resources in order. May block until the current batch finishes. */
    void release() {
        cancellation.cancel();
        StageEngine running = engine;
        if (running != null) {
            running.close();
        } else if (encoder != null) {
            encoder.close();
        } else {
            weights.onStageClosed(key().description());
        }
        weights.free(key().description());
        ShardFetcher.Fetched file = fetched;
        if (file != null) {
            // Eviction may truncate the file, which must not be mapped any more by then.
            weights.whenFreed(file::unpin);
        }
    }
}
