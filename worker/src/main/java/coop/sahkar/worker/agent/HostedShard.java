package coop.sahkar.worker.agent;

import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.engine.StageEngine;
import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.head.ChatTemplate;
import coop.sahkar.worker.store.Cancellation;
import coop.sahkar.worker.store.ShardKey;
import coop.sahkar.worker.store.StoredFile;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** One shard and all that is open for it. Changed by the host's thread alone. */
final class HostedShard {
    final DesiredShard wish;
    final Cancellation cancellation = new Cancellation();

    /** Filled by the engine's thread, when it has loaded the shard. */
    final LoadedWeights loaded = new LoadedWeights();

    /** Guesses for this head; null if nothing does. */
    final AtomicReference<@Nullable DraftModel> draft = new AtomicReference<>();

    /** Why nothing does though something should, in a sentence. */
    volatile String draftProblem = "";

    ShardPhase phase = ShardPhase.FETCHING;
    String failure = "";
    long memoryBytes;
    long retryAtMillis;
    long drainUntilMillis;
    boolean closing;
    @Nullable ModelManifest manifest;
    @Nullable StoredFile stored;
    @Nullable StageEngine engine;
    @Nullable ChatTemplate chatTemplate;

    /** Written by fetching threads. */
    volatile long bytesDone;

    volatile long bytesTotal;

    HostedShard(DesiredShard wish) {
        this.wish = wish;
    }

    ShardKey key() {
        return wish.key();
    }

    ObservedShard observed() {
        return new ObservedShard(key(), wish.kvCells(), phase, memoryBytes, retryAtMillis);
    }

    ShardStatus status() {
        StageEngine running = engine;
        DraftModel guesses = draft.get();
        return new ShardStatus(
                key(),
                phase,
                bytesDone,
                bytesTotal,
                failure,
                running == null ? null : running.stats(),
                guesses == null ? "" : guesses.name(),
                draftProblem);
    }

    /** Closes everything, in order. May take as long as a batch. */
    void release() {
        cancellation.cancel();
        StageEngine running = engine;
        if (running != null) {
            running.close();
        }
        loaded.free(key().described());
        StoredFile file = stored;
        if (file != null) {
            file.close();
        }
    }
}
