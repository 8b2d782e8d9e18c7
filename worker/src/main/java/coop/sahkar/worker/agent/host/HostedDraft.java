package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.worker.agent.reconcile.DesiredDraft;
import coop.sahkar.worker.draft.DraftModel;
import org.jspecify.annotations.Nullable;

/** A draft model and its open resources. Modified only by the shard host's thread. */
final class HostedDraft {
    final DesiredDraft spec;

    /** The head that it drafts tokens for. */
    final HostedShard shard;

    final Cancellation cancellation = new Cancellation();

    /** Set by the draft model's thread after loading. */
    final LoadedWeights weights = new LoadedWeights();

    ShardFetcher.@Nullable FetchedDraft fetched;

    /** Actual or planned KV cache size, in tokens. */
    int kvCells;

    @Nullable DraftModel model;
    boolean failed;
    long retryAtMillis;

    HostedDraft(DesiredDraft spec, HostedShard shard) {
        this.spec = spec;
        this.shard = shard;
    }

    /** Returns the memory in use or reserved; 0 until loading starts. */
    long memoryBytes() {
        return model == null ? 0 : neededBytes();
    }

    /** Returns the memory needed once loaded with {@link #kvCells}. */
    long neededBytes() {
        ShardFetcher.FetchedDraft file = fetched;
        return file == null
                ? 0
                : file.footprint()
                        .memoryBytes(file.span(), kvCells, file.kvMode(), DraftModel.MAX_ROWS);
    }

    /** Closes all resources in order. May block until the current batch finishes. */
    void release() {
        cancellation.cancel();
        DraftModel running = model;
        if (running != null) {
            running.close();
        } else {
            weights.onStageClosed(spec.name());
        }
        weights.free(spec.name());
        ShardFetcher.FetchedDraft file = fetched;
        if (file != null) {
            weights.whenFreed(file.stored()::close);
        }
    }
}
