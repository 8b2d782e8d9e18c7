package coop.sahkar.worker.stage;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * A loaded shard with its KV cache. Confined to one thread, which creates, uses and closes it.
 *
 * <p>The production implementation in {@code coop.sahkar.worker.llama} uses llama.cpp. Tests use a
 * small mock whose output depends on every earlier row.
 */
public interface Stage extends AutoCloseable {
    StageShape shape();

    /**
     * Returns true if the model keeps recurrent state in addition to its KV cache. That state has
     * no per-position history, so the stage cannot roll back freely (see {@link #truncate}), and a
     * batch with several sequences may contain only one row of each.
     */
    default boolean recurrent() {
        return false;
    }

    /**
     * True if the stage cannot always roll back to an early position without a {@link #checkpoint}.
     */
    default boolean needsCheckpoints() {
        return recurrent();
    }

    /**
     * Returns the smallest length, other than 0, to which a stage with a sliding window can now
     * truncate a sequence. Its last {@link
     * coop.sahkar.proto.memory.WindowProfile#ROLLBACK_POSITIONS} computed positions can always be
     * removed.
     */
    default int minRollback(int sequence) {
        return 0;
    }

    /** False if all rows of a batch must belong to one sequence. */
    default boolean mixesSequences() {
        return true;
    }

    /**
     * True if weights in RAM are uploaded to a GPU for each batch of prompt rows, which then costs
     * almost as much as a full batch.
     */
    default boolean uploadsWeights() {
        return false;
    }

    /** The contention of the last batch. */
    default Contention contention() {
        return Contention.NONE;
    }

    /**
     * Computes all rows as one batch and appends them to the KV cache. The rows of a sequence must
     * continue it without a gap.
     *
     * @throws KvCacheFullException if the batch does not fit in the KV cache
     * @throws StageException if the batch fails for another reason; in both cases the KV state of
     *     its sequences is then undefined and the caller must truncate or release them
     * @throws StageLostException if all later batches will fail too
     */
    void compute(BatchInput rows) throws StageException;

    /**
     * Returns the hidden states of the last {@link #compute}: F32, {@code count × width}, in row
     * order. Valid until the next call. Not available at the tail.
     */
    MemorySegment hiddenStates();

    /**
     * Returns the logits of a row of the last {@link #compute} that requested them: {@code
     * vocabulary} F32 values. Tail only.
     */
    MemorySegment logits(int row);

    /**
     * Returns the hidden state of a row with logits after the output norm: {@code width} F32
     * values. The batch must have called {@link BatchInput#requestEmbeddings}. Valid until the next
     * call. Tail only.
     *
     * @throws IllegalStateException if it is not available
     */
    default MemorySegment embedding(int row) {
        throw new IllegalStateException("this stage does not support embeddings");
    }

    /**
     * Removes all positions of {@code sequence} from {@code position} on.
     *
     * @return the remaining length; a stage that {@link #needsCheckpoints} may also have to remove
     *     some or all earlier positions, and any stage the rest of an image ({@link
     *     ImageSpans#separablePrefix})
     */
    int truncate(int sequence, int position);

    /**
     * Like {@link #truncate(int, int)}, but keeps at least the positions of a checkpoint.
     *
     * @param checkpoint from {@link #checkpoint}, for the first positions of this sequence and no
     *     more than {@code position}
     */
    default int truncate(int sequence, int position, OffloadedKv checkpoint) {
        return truncate(sequence, position);
    }

    /**
     * Copies the recurrent state or the sliding window of a sequence to separate memory, so that
     * the sequence, or a copy of it, can later be truncated to its current length.
     *
     * @return null if the stage has no such state, or it exceeds {@code maxBytes}
     */
    default @Nullable OffloadedKv checkpoint(int sequence, long maxBytes) {
        return null;
    }

    /** Like {@link #checkpoint(int, long)}, but writes the state to disk. */
    default @Nullable OffloadedKv checkpoint(int sequence, KvDisk disk) {
        return null;
    }

    /**
     * Makes {@code to}, which must be empty, share the first {@code end} positions of {@code from}.
     *
     * @return false if that would split a {@link #recurrent} state or an image, or {@code end} is
     *     below {@link #minRollback}; {@code to} is then still empty
     */
    boolean copyPrefix(int from, int to, int end);

    /**
     * Makes {@code to} hold the first {@code end} positions of {@code from}, in the same cells.
     *
     * @param shared how many of them it has already; it loses its later positions. A {@link
     *     #recurrent} stage can only copy a whole sequence, with 0 here
     */
    void branch(int from, int to, int shared, int end);

    /** False if the cells that rejected branches leave between others could make a batch fail. */
    default boolean supportsDraftTrees() {
        return true;
    }

    /**
     * True if drafts are appended to their session's own sequence, because a copy of its recurrent
     * state would copy its whole KV cache.
     */
    default boolean draftsInPlace() {
        return recurrent() && !mixesSequences();
    }

    /**
     * For a stage that {@link #draftsInPlace}: makes the next {@link #truncate} to the sequence's
     * present length exact. The rows until then are drafts.
     *
     * @return false if the state could not be saved
     */
    default boolean beginDrafts(int sequence) {
        return false;
    }

    /**
     * Moves the KV state of {@code sequence} out of the cache, where it slows down other sequences,
     * and leaves the sequence empty.
     *
     * @return null if the sequence is empty, exceeds {@code maxBytes} or cannot be offloaded; it is
     *     then unchanged
     */
    @Nullable OffloadedKv offload(int sequence, long maxBytes);

    /** Like {@link #offload(int, long)}, but writes the state to disk. */
    default @Nullable OffloadedKv offload(int sequence, KvDisk disk) {
        return null;
    }

    /** Like {@link #offload(int, long)}; a result takes over the sequence's copy on disk. */
    default @Nullable OffloadedKv offload(int sequence, long maxBytes, @Nullable DiskCopy copy) {
        return offload(sequence, maxBytes);
    }

    /**
     * Like {@link #offload(int, KvDisk)}, but writes only what the copy lacks; a result takes it
     * over.
     */
    default @Nullable OffloadedKv offload(int sequence, KvDisk disk, @Nullable DiskCopy copy) {
        return offload(sequence, disk);
    }

    /**
     * Copies KV state offloaded by a stage of this shard into {@code sequence}, which must be
     * empty. The offloaded state is unchanged and may be closed afterwards.
     *
     * @param positions how many are needed; see {@link OffloadedKv#positionsToRestore}
     * @return false if the cache has no space for the state, or it is lost or has another KV type;
     *     the sequence then stays empty
     */
    boolean restore(OffloadedKv offloaded, int sequence, int positions);

    /** True for a tail that has its model's multi-token prediction block. */
    default boolean hasMtp() {
        return false;
    }

    /**
     * Predicts the tokens after one that was sampled from a row of the last {@link #compute}.
     * Changes no sequence, and keeps that batch's logits valid.
     *
     * @return at most {@code count} tokens; none without {@link #hasMtp}, or if the block fails
     */
    default MtpDrafts predict(int row, int token, int count) {
        return MtpDrafts.NONE;
    }

    /** Creates a sampler over this stage's vocabulary. Tail only. */
    TokenSampler newSampler(Sampling sampling);

    @Override
    void close();
}
