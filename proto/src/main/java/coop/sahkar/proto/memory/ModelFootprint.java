package coop.sahkar.proto.memory;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ShardBuffers;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The memory that a shard of a model needs. The planner, the worker and its GPU placement all use
 * this one formula, so a worker has room for what it is assigned. It is an upper bound for a shard
 * that computes full batches on the CPU.
 *
 * @param blockBytes the weight bytes of each layer
 * @param embeddingBytes the extra weights of a head
 * @param lazyTableBytes a head's n-gram or Engram table, of which llama.cpp reads single rows from
 *     the file; it takes disk space and no memory
 * @param outputBytes the extra weights of a tail
 * @param tied whether those two are one matrix, which an unsplit model holds once
 * @param sharedBytes the weights that every shard needs (RoPE factors, norms)
 * @param keyValueBytes the size of the GGUF metadata, which is mostly the tokenizer
 * @param buffers the dimensions that determine llama.cpp's buffers
 * @param profile the sizes of caches and placeholders
 */
public record ModelFootprint(
        LayerBytes blockBytes,
        long embeddingBytes,
        long lazyTableBytes,
        long outputBytes,
        boolean tied,
        long sharedBytes,
        long keyValueBytes,
        ShardBuffers buffers,
        MemoryProfile profile) {
    /** The most sessions in one shard. */
    public static final int MAX_SEQUENCES = 64;

    /**
     * The sessions that a shard has room for, however much memory each takes; llama-server's
     * default.
     */
    private static final int MIN_SEQUENCES = 4;

    /**
     * Further sessions may take one part in this many of the KV cache's size, for the whole model.
     */
    private static final int SESSIONS_DIVISOR = 8;

    /** They may always take this much. */
    private static final long MIN_SESSIONS_BYTES = 256L << 20;

    /** Rows per batch on a GPU, as in llama.cpp's own programs. */
    public static final int GPU_ROWS = 512;

    /**
     * The hidden states per sequence that an MTP block keeps: enough to undo a step with drafts.
     */
    public static final int MTP_HISTORY_ROWS = Limits.MAX_DRAFTS + 2;

    /** The tensor that makes an encoder a reranker. */
    public static final String CLASSIFIER = "cls.output.weight";

    /** Embeddings of tokens or n-grams that later layers add; only a head has them. */
    public static final String PER_LAYER_EMBEDDING = "per_layer_token_embd.weight";

    /** llama.cpp loads a table of up to this size into memory. */
    private static final long MAX_LOADED_TABLE_BYTES = 4L << 30;

    /** Marks Gemma's table, which counts as memory: llama.cpp reads only Gemma 4's lazily. */
    private static final String GEMMA_TABLE_PROJECTION = "per_layer_model_proj.weight";

    private static final String EMBEDDING = "token_embd.weight";
    private static final String OUTPUT = "output.weight";
    private static final Pattern BLOCK = Pattern.compile("blk\\.([0-9]{1,4})\\..+");

    /** Recurrent states per sequence: the current one and two rollback checkpoints. */
    private static final int STATES_PER_SEQUENCE = 3;

    /** Flash attention has no scores, only masks: floats per row and KV cell. */
    private static final int MASK_FLOATS = 2;

    /** llama.cpp's lookup tables are up to this many times the size of the tokenizer's data. */
    private static final int TOKENIZER_EXPANSION = 10;

    /** Room for drafts in an MTP block's KV cache, which llama.cpp pads to a multiple of this. */
    private static final int MTP_EXTRA_CELLS = 256;

    private static final int Q8_BLOCK_BYTES = 34;
    private static final int F16_BLOCK_BYTES = 64;

    /** Computes the footprint from the size of each tensor, by name. */
    public static ModelFootprint of(
            Map<String, Long> tensors,
            long keyValueBytes,
            ShardBuffers buffers,
            MemoryProfile profile) {
        List<Long> blocks =
                new ArrayList<>(Collections.nCopies(profile.kvBytesPerPosition().size(), 0L));
        long shared = 0;
        for (Map.Entry<String, Long> tensor : tensors.entrySet()) {
            int block = blockIndex(tensor.getKey()).orElse(-1);
            // Layers beyond the last are for multi-token prediction; the profile has their size.
            if (block >= 0 && block < blocks.size()) {
                blocks.set(block, blocks.get(block) + tensor.getValue());
            } else if (block < 0
                    && !List.of(EMBEDDING, PER_LAYER_EMBEDDING, OUTPUT).contains(tensor.getKey())) {
                shared += tensor.getValue();
            }
        }
        long embedding = tensors.getOrDefault(EMBEDDING, 0L);
        long table = tensors.getOrDefault(PER_LAYER_EMBEDDING, 0L);
        boolean lazy =
                table > MAX_LOADED_TABLE_BYTES && !tensors.containsKey(GEMMA_TABLE_PROJECTION);
        return new ModelFootprint(
                new LayerBytes(blocks),
                embedding + (lazy ? 0 : table),
                lazy ? table : 0,
                tensors.getOrDefault(OUTPUT, embedding),
                !tensors.containsKey(OUTPUT),
                shared,
                keyValueBytes,
                buffers,
                profile);
    }

    /** Returns the index of the layer that a tensor belongs to; empty for other tensors. */
    public static OptionalInt blockIndex(String tensorName) {
        Matcher matcher = BLOCK.matcher(tensorName);
        return matcher.matches()
                ? OptionalInt.of(Integer.parseInt(matcher.group(1)))
                : OptionalInt.empty();
    }

    public int blockCount() {
        return blockBytes.size();
    }

    /** The weights of a shard, which is what a worker downloads. */
    public long weightBytes(Span span) {
        boolean head = span.isHead();
        boolean ownOutput = span.isTail(blockCount()) && !(head && tied);
        return sharedBytes
                + blockBytes.sum(span)
                + (head ? embeddingBytes : 0)
                + lazyBytes(span)
                + (ownOutput ? outputBytes : 0)
                + (hasMtp(span) ? profile.mtp().blockBytes() : 0)
                + (hasMtp(span) && !head && profile.mtp().needsEmbedding() ? embeddingBytes : 0);
    }

    /** The part of {@link #weightBytes} that stays on disk. */
    public long lazyBytes(Span span) {
        return span.isHead() ? lazyTableBytes : 0;
    }

    /** True if the shard of {@code span} has the model's multi-token prediction block. */
    public boolean hasMtp(Span span) {
        return span.isTail(blockCount()) && profile.mtp().isPresent();
    }

    /** The weight bytes read to decode one token. Of the embedding, only one row is read. */
    public long decodeBytes(Span span) {
        return blockBytes.sum(span) + (span.isTail(blockCount()) ? outputBytes : 0);
    }

    /** The mode in which a current worker with flash attention holds a shard. */
    public KvMode modeFor(Span span, int kvCells, long lentBytes) {
        return modeFor(span, kvCells, lentBytes, KvMode.F16);
    }

    /**
     * The mode in which a worker holds a shard: 8-bit only if its usual mode exceeds all that it
     * lends. That does not depend on its other shards, so planner and worker always agree.
     */
    public KvMode modeFor(Span span, int kvCells, long lentBytes, KvMode usual) {
        return profile.quantizableKv() && memoryBytes(span, kvCells, usual) > lentBytes
                ? usual.quantized()
                : usual;
    }

    /** The total memory of a shard with a KV cache of {@code kvCells} positions. */
    public long memoryBytes(Span span, int kvCells, KvMode mode) {
        return memoryBytes(span, kvCells, mode, batchRows());
    }

    /** The rows per batch that every stage is planned for; a GPU may take more. */
    public int batchRows() {
        return profile.projector().nonCausal()
                ? Limits.MAX_NON_CAUSAL_IMAGE_ROWS
                : ShardBuffers.MAX_ROWS;
    }

    /** Returns a copy with another projector. */
    public ModelFootprint withProjector(ProjectorProfile projector) {
        return withProfile(profile.withProjector(projector));
    }

    /** Returns a copy without multi-token prediction. */
    public ModelFootprint withoutMtp() {
        return withProfile(profile.withMtp(MtpProfile.NONE));
    }

    /** Returns the footprint as a draft model, which runs without a projector or an MTP block. */
    public ModelFootprint asDraft() {
        return withProjector(ProjectorProfile.NONE).withoutMtp();
    }

    /** Returns a copy with another profile. */
    public ModelFootprint withProfile(MemoryProfile newProfile) {
        return new ModelFootprint(
                blockBytes,
                embeddingBytes,
                lazyTableBytes,
                outputBytes,
                tied,
                sharedBytes,
                keyValueBytes,
                buffers,
                newProfile);
    }

    /** The total memory of a shard that computes batches of at most {@code rows} rows. */
    public long memoryBytes(Span span, int kvCells, KvMode mode, int rows) {
        long stored =
                weightBytes(span)
                        - lazyBytes(span)
                        + cacheBytes(span, kvCells, mode)
                        + (hasMtp(span) ? mtpCacheBytes(kvCells, mode) : 0);
        return mode == KvMode.LEGACY
                ? stored + buffers.bytes(span.isTail(blockCount()), kvCells, rows)
                : stored
                        + computeBytes(span, kvCells, rows)
                        + hostOnlyBytes(span, kvCells, rows, mode);
    }

    /** The KV cache and the recurrent states of a span. */
    public long cacheBytes(Span span, int kvCells, KvMode mode) {
        LayerBytes kv = profile.kvBytesPerPosition();
        if (mode == KvMode.LEGACY && profile.isHybrid()) {
            return kv.max() * span.length() * kvCells;
        }
        int sequences = maxSequences(kvCells, mode);
        long unusedCells = mode.plansSessions() ? kvCells - windowCells(sequences, kvCells) : 0;
        return inMode(kv.sum(span) * kvCells - profile.window().sum(span) * unusedCells, mode)
                + profile.stateBytes().sum(span) * STATES_PER_SEQUENCE * sequences;
    }

    /** The KV cache of the multi-token prediction block. */
    public long mtpCacheBytes(int kvCells, KvMode mode) {
        return inMode(profile.mtp().kvBytesPerPosition() * (kvCells + MTP_EXTRA_CELLS), mode);
    }

    private static long inMode(long f16Bytes, KvMode mode) {
        return mode.isQuantized()
                ? (f16Bytes + F16_BLOCK_BYTES - 1) / F16_BLOCK_BYTES * Q8_BLOCK_BYTES
                : f16Bytes;
    }

    /**
     * The most sessions in a shard. Each has recurrent states or a sliding window of its own,
     * whatever its length, so their number follows from the size of the KV cache.
     */
    public int maxSequences(int kvCells) {
        if (!profile.isHybrid() && profile.window().positions() == 0) {
            return MAX_SEQUENCES;
        }
        Span all = new Span(0, blockCount());
        long windowBytes = profile.window().sum(all);
        long budget =
                Math.max(
                        MIN_SESSIONS_BYTES,
                        (profile.kvBytesPerPosition().sum(all) - windowBytes)
                                * kvCells
                                / SESSIONS_DIVISOR);
        long stateBytes = STATES_PER_SEQUENCE * profile.stateBytes().sum(all);
        long allowed =
                Math.max(
                        budget,
                        stateBytes * MIN_SEQUENCES
                                + windowBytes * windowCells(MIN_SEQUENCES, kvCells));
        // The planner calls this in its inner loops, hence the binary search.
        int low = Math.min(MIN_SEQUENCES, sequenceLimit(kvCells));
        int high = sequenceLimit(kvCells);
        while (low < high) {
            int middle = (low + high + 1) / 2;
            if (stateBytes * middle + windowBytes * windowCells(middle, kvCells) > allowed) {
                high = middle - 1;
            } else {
                low = middle;
            }
        }
        return low;
    }

    private int maxSequences(int kvCells, KvMode mode) {
        return mode.plansSessions() ? maxSequences(kvCells) : sequenceLimit(kvCells);
    }

    /**
     * The most sequences of any mode. A recurrent layer gets about as much memory for its states as
     * an attention layer for its KV cache.
     */
    private int sequenceLimit(int kvCells) {
        if (!profile.isHybrid() || profile.kvBytesPerPosition().max() == 0) {
            return MAX_SEQUENCES;
        }
        long budgetBytes = kvCells * profile.kvBytesPerPosition().max();
        long sequences = budgetBytes / (STATES_PER_SEQUENCE * profile.stateBytes().max());
        return (int) Math.max(1, Math.min(sequences, MAX_SEQUENCES));
    }

    private int windowCells(int sequences, int kvCells) {
        return WindowProfile.cells(
                profile.window().positions(), sequences, Math.max(GPU_ROWS, batchRows()), kvCells);
    }

    /** The buffers of the device that computes a shard with flash attention. */
    public long computeBytes(Span span, int kvCells, int rows) {
        // An MTP block has a context of its own.
        return (hasMtp(span) ? 2 : 1) * contextBytes(span, kvCells, rows);
    }

    private long contextBytes(Span span, int kvCells, int rows) {
        long extraActivations =
                Math.max(
                        0,
                        profile.activationsPerRow()
                                - ShardBuffers.WIDTHS_PER_ROW * buffers.width());
        return new ShardBuffers(
                                buffers.width(),
                                buffers.vocabulary(),
                                MASK_FLOATS + profile.indexerFloats())
                        .bytes(span.isTail(blockCount()), kvCells, rows)
                + Math.min(rows, kvCells) * extraActivations * Float.BYTES;
    }

    /**
     * The buffers that one more prompt row takes in llama.cpp v0.9 or later, whose attention masks
     * are F16.
     *
     * @param masks 2 if some layers have a sliding window, otherwise 1
     */
    public long promptRowBytes(int kvCells, int masks) {
        long activations =
                Math.max(
                        profile.activationsPerRow(), ShardBuffers.WIDTHS_PER_ROW * buffers.width());
        return (activations + (long) kvCells * profile.indexerFloats()) * Float.BYTES
                + (long) masks * kvCells * Short.BYTES;
    }

    /**
     * How many such rows fit in the buffers that every stage is planned for; at most {@link
     * #GPU_ROWS}.
     */
    public int promptRowsWithinPlan(int kvCells, int masks) {
        long planned = promptRowBytes(kvCells, MASK_FLOATS * Float.BYTES / Short.BYTES);
        return (int) Math.min(GPU_ROWS, batchRows() * planned / promptRowBytes(kvCells, masks));
    }

    /**
     * What stays in host memory even with a GPU: the tokenizer, the projector, a placeholder
     * matrix, and the copy of a batch's logits. llama.cpp makes that copy in the head of a hybrid
     * model too.
     */
    public long hostOnlyBytes(Span span, int kvCells, int rows) {
        return hostOnlyBytes(span, kvCells, rows, KvMode.F16);
    }

    private long hostOnlyBytes(Span span, int kvCells, int rows, KvMode mode) {
        boolean head = span.isHead();
        boolean tail = span.isTail(blockCount());
        if (!head && !tail) {
            return 0;
        }
        // A context reserves a row of logits per sequence, even if it never computes any.
        int sessions = maxSequences(kvCells, mode);
        long sequences = 1 + sessions * (profile.isHybrid() ? STATES_PER_SEQUENCE : 1L);
        if (mode.plansSessions() && windowCells(sessions, kvCells) < kvCells) {
            sequences = WindowProfile.windows(profile.window().positions(), sessions);
        }
        long logitRows =
                Math.max(sequences, tail || profile.isHybrid() ? Math.min(rows, kvCells) : 0);
        return TOKENIZER_EXPANSION * keyValueBytes
                + (head ? profile.projector().memoryBytes() : 0)
                + (head && tail ? 0 : profile.placeholderBytes())
                + (hasMtp(span) ? mtpHostBytes(sessions, rows) : 0)
                + logitRows * buffers.vocabulary() * Float.BYTES;
    }

    /** An MTP block's logits, and the hidden states of each sequence and of a batch. */
    private long mtpHostBytes(int sessions, int rows) {
        long sequences = 1L + sessions;
        // A batch's states are in the trunk's output, in the block's input, and in two copies of
        // that.
        long states = (sequences * MTP_HISTORY_ROWS + 4L * rows) * profile.mtp().streams();
        return (sequences * buffers.vocabulary() + states * buffers.width()) * Float.BYTES;
    }
}
