package coop.sahkar.worker.agent.reconcile;

import coop.sahkar.model.store.piece.ShardKey;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A shard assigned to this worker.
 *
 * @param key model and span
 * @param kvCells KV cache size, in tokens
 * @param sources addresses to download it from
 * @param draft the draft model for a head; null for none
 * @param mtp whether the placement has counted the multi-token prediction block of a tail
 */
public record DesiredShard(
        ShardKey key,
        int kvCells,
        List<String> sources,
        @Nullable DesiredDraft draft,
        boolean mtp) {
    public DesiredShard {
        sources = List.copyOf(sources);
    }

    /** Creates an assignment without a draft model. */
    public DesiredShard(ShardKey key, int kvCells, List<String> sources) {
        this(key, kvCells, sources, null, false);
    }
}
