package coop.sahkar.worker.agent;

import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.store.Cancellation;
import org.jspecify.annotations.Nullable;

/** A draft model and all that is open for it. Changed by the host's thread alone. */
final class HostedDraft {
    final DesiredDraft wish;

    /** The head that it guesses for. */
    final HostedShard shard;

    final Cancellation cancellation = new Cancellation();

    /** Filled by the draft model's thread, when it has loaded it. */
    final LoadedWeights loaded = new LoadedWeights();

    ShardFetcher.@Nullable FetchedDraft fetched;

    /** Positions that its KV cache holds, or is to hold. */
    int kvCells;

    @Nullable DraftModel model;
    boolean failed;
    long retryAtMillis;

    HostedDraft(DesiredDraft wish, HostedShard shard) {
        this.wish = wish;
        this.shard = shard;
    }

    /** Memory that it takes, or is about to. */
    long memoryBytes() {
        return model == null ? 0 : neededBytes();
    }

    /** Memory that it takes with so many positions, once it is loaded. */
    long neededBytes() {
        ShardFetcher.FetchedDraft file = fetched;
        return file == null
                ? 0
                : file.sizes().memoryBytes(file.blocks(), kvCells, DraftModel.MOST_ROWS);
    }

    /** Closes everything, in order. May take as long as a batch. */
    void release() {
        cancellation.cancel();
        DraftModel running = model;
        if (running != null) {
            running.close();
        }
        loaded.free(wish.name());
        ShardFetcher.FetchedDraft file = fetched;
        if (file != null) {
            file.stored().close();
        }
    }
}
