package coop.sahkar.model.architecture;

import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataValue;
import coop.sahkar.model.gguf.TensorNames;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.gguf.ValueType;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.memory.MemoryProfile;
import coop.sahkar.proto.memory.ProjectorProfile;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.IntPredicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * A model's hyperparameters, parsed from its metadata.
 *
 * @param mtpBlocks number of trailing multi-token prediction (MTP) layers
 * @param width floats per hidden state
 * @param contextLength training context length in tokens
 * @param activationsPerRow the floats that are live at once while a row passes through a layer
 */
public record ModelShape(
        Hyperparameters keys,
        int mtpBlocks,
        SplitPoints splitPoints,
        int width,
        int contextLength,
        CacheLayout caches,
        int activationsPerRow) {
    /** Metadata key of a manifest whose model only external engines serve. */
    public static final String NO_WEIGHTS_KEY = "sahkar.published.no_weights";

    private static final Pattern ARCHITECTURE_ID = Pattern.compile("[A-Za-z0-9._-]{1,64}");
    private static final int F16_BYTES = 2;
    private static final int MAX_HEADS = 65_536;
    private static final int MAX_HIDDEN_LENGTH = 1 << 20;

    /**
     * Parses and validates the metadata.
     *
     * @param tensors the names of the model's tensors
     * @param displayName the name of the file or model, for error messages
     */
    public static ModelShape of(Metadata metadata, Collection<String> tensors, String displayName)
            throws GgufException {
        return new Parser(metadata, displayName).parse(tensors);
    }

    public Architecture architecture() {
        return keys.architecture();
    }

    /** The number of layers, without MTP layers. */
    public int blockCount() {
        return keys.layers();
    }

    /** True if this model may contain the given tensor, which belongs to no layer. */
    public boolean allowsGlobalTensor(String tensor) {
        return (splitPoints.cuts().units() == 1 && TensorNames.isUnsplitGlobal(tensor))
                || (TensorNames.PER_LAYER_TABLE.contains(tensor)
                        && architecture().layerKind() == LayerKind.HYPER_CONNECTED)
                || TensorNames.isKnownGlobal(tensor)
                || (tensor.equals(TensorNames.POSITION_EMBEDDING)
                        && architecture().has(Architecture.Flag.LEARNED_POSITIONS));
    }

    /**
     * Returns what the model needs beside its weights.
     *
     * @param tensorBytes the size of each of the model's tensors
     * @param placeholderBytes the size of the zero-filled matrix in a head or a tail
     */
    public MemoryProfile memoryProfile(Map<String, Long> tensorBytes, long placeholderBytes) {
        if (Encoders.isEncoder(keys.metadata())) {
            return Encoders.memoryProfile(this);
        }
        LayerBytes kv = new LayerBytes(caches.kvBytes());
        return new MemoryProfile(
                kv,
                new LayerBytes(caches.stateBytes()),
                caches.quantizableKv(),
                placeholderBytes,
                activationsPerRow,
                false,
                ProjectorProfile.NONE,
                caches.scoreFloats(),
                // No MTP layer has a larger cache than the trunk's largest.
                new MtpBlock(keys, tensorBytes.keySet()).profile(tensorBytes, kv.max()),
                SlidingWindows.of(keys, kv));
    }

    // enum llama_pooling_type
    private static final long POOLING_NONE = 0;
    private static final long POOLING_LAST = 3;

    /** Parses one model's metadata and holds the context for its error messages. */
    private static final class Parser {
        private final Metadata metadata;
        private final String displayName;
        private String prefix = "";
        private boolean quantizableKv = true;

        Parser(Metadata metadata, String displayName) {
            this.metadata = metadata;
            this.displayName = displayName;
        }

        ModelShape parse(Collection<String> tensors) throws GgufException {
            String id = architectureId();
            if (metadata.type(NO_WEIGHTS_KEY).isPresent()
                    && Architecture.of(id).refusal().isEmpty()) {
                // No worker loads it, so any language model will do.
                if (Encoders.isEncoder(metadata)) {
                    throw unsupported("engines serve no encoder models; publish its weights");
                }
                prefix = id + ".";
                return untestedShape(id, tensors);
            }
            Optional<String> ollama = OllamaFormats.problem(metadata, tensors);
            if (ollama.isPresent()) {
                throw unsupported(ollama.get());
            }
            Architecture architecture = Architecture.of(id);
            Optional<String> refusal = architecture.refusal();
            if (refusal.isPresent()) {
                throw unsupported(refusal.get());
            }
            prefix = id + ".";
            if (architecture.isUntested()) {
                return untestedShape(id, tensors);
            }
            int totalBlocks = requireInt("block_count", Limits.MAX_BLOCKS);
            int declared = mtpBlocks(totalBlocks);
            boolean stored =
                    tensors.contains(
                            TensorNames.inBlock(totalBlocks - declared, MtpBlock.PROJECTION));
            int mtpBlocks = architecture.family().mtpLayers(declared, stored);
            int blocks = totalBlocks - mtpBlocks;
            int width = requireInt("embedding_length", Limits.MAX_WIDTH);
            int context = requireInt("context_length", Integer.MAX_VALUE);
            if (blocks < architecture.grain()) {
                throw unsupported(
                        "a %s model with fewer than %d layers is not supported; use a larger one"
                                .formatted(id, architecture.grain()));
            }
            if (Encoders.isEncoder(metadata)) {
                context = Math.min(context, Encoders.MAX_TOKENS);
            } else {
                checkPoolingType();
            }
            return shape(
                    new Hyperparameters(architecture, metadata, blocks), mtpBlocks, width, context);
        }

        /** Requires only the keys that llama.cpp requires of every language model. */
        private ModelShape untestedShape(String id, Collection<String> tensors)
                throws GgufException {
            if (!ARCHITECTURE_ID.matcher(id).matches() || !hasKey("block_count")) {
                throw unsupported(
                        "its architecture %s has no layers, so it is not a language model for llama.cpp; use a language model's file"
                                .formatted(GgufException.sanitize(id)));
            }
            checkPoolingType();
            int totalBlocks = requireInt("block_count", Limits.MAX_BLOCKS);
            int width = requireInt("embedding_length", Limits.MAX_WIDTH);
            int computed = totalBlocks - mtpBlocks(totalBlocks);
            // Layers that reuse the weights of others may count too.
            int stored =
                    tensors.stream()
                            .flatMapToInt(tensor -> TensorNames.block(tensor).stream())
                            .max()
                            .orElse(computed);
            int blocks = Math.min(computed, stored + 1);
            CacheEstimate caches = new CacheEstimate(metadata, prefix, totalBlocks);
            Hyperparameters keys = new Hyperparameters(Architecture.of(id), metadata, blocks);
            return new ModelShape(
                    keys,
                    totalBlocks - computed,
                    SplitPoints.of(keys),
                    width,
                    requireInt("context_length", Integer.MAX_VALUE),
                    new CacheLayout(
                            LayerBytes.spread(blocks, caches.kvBytesPerPosition()).toList(),
                            LayerBytes.spread(blocks, caches.stateBytes()).toList(),
                            false,
                            0),
                    activationsPerRow(totalBlocks, width, width));
        }

        private ModelShape shape(Hyperparameters keys, int mtpBlocks, int width, int context)
                throws GgufException {
            long rowWidth = (long) keys.vectorsPerRow() * width;
            if (rowWidth < width || rowWidth > Limits.MAX_WIDTH) {
                throw invalid("its number of residual streams is out of range");
            }
            return new ModelShape(
                    keys,
                    mtpBlocks,
                    SplitPoints.of(keys),
                    width,
                    context,
                    caches(keys, width),
                    activationsPerRow(keys.totalLayers(), width, rowWidth));
        }

        private CacheLayout caches(Hyperparameters keys, int width) throws GgufException {
            List<Long> kv = kvBytes(keys.totalLayers(), width);
            List<Long> states =
                    new RecurrentState(metadata, prefix).bytesByBlock(keys.totalLayers());
            boolean sparse = SparseAttention.isUsed(keys);
            CacheLayout dense =
                    new CacheLayout(
                            kv.subList(0, keys.layers()),
                            states.subList(0, keys.layers()),
                            quantizableKv && !sparse,
                            sparse ? SparseAttention.SCORE_FLOATS : 0);
            CacheLayout one = keys.architecture().family().caches(keys, dense);
            return keys.architecture().has(Architecture.Flag.SEPARATE_CACHES)
                    ? one.withKv(
                            layer -> Architecture.MAX_SEPARATE_CACHES * one.kvBytes().get(layer))
                    : one;
        }

        private int mtpBlocks(int totalBlocks) throws GgufException {
            long count = metadata.integer(prefix + MtpBlock.LAYERS_KEY).orElse(0);
            if (count < 0 || count >= totalBlocks) {
                throw invalid(
                        "its metadata has an invalid number of multi-token prediction layers");
            }
            return (int) count;
        }

        private String architectureId() throws GgufException {
            String type = metadata.text("general.type").orElse("");
            if (type.equals("imatrix")) {
                throw unsupported(
                        "it is an importance matrix for quantization; use the model's own file, without imatrix in its name");
            }
            Optional<String> id = metadata.text("general.architecture");
            if (id.isEmpty()) {
                throw unsupported(
                        "it has no general.architecture, so it is not a language model; use a language model's file");
            }
            if (type.equals("adapter")) {
                throw unsupported(
                        "it is an adapter for another model; use the base model, or one with the adapter merged in");
            }
            return id.get();
        }

        private boolean hasKey(String key) {
            return metadata.type(prefix + key).isPresent();
        }

        private long longOrZero(String key) {
            return metadata.integer(prefix + key).orElse(0);
        }

        /**
         * Decoders have only last-token pooling; other pooling types would give wrong embeddings.
         */
        private void checkPoolingType() throws GgufException {
            long pooling = metadata.integer(prefix + "pooling_type").orElse(POOLING_NONE);
            if (pooling == CausalReranker.POOLING_RANK) {
                throw unsupported(
                        "it is a reranker with a classifier (%spooling_type is %d); use one with the architecture bert or qwen3"
                                .formatted(prefix, pooling));
            }
            if (pooling != POOLING_NONE && pooling != POOLING_LAST) {
                throw unsupported(
                        "it pools embeddings over all tokens (%spooling_type is %d), but only"
                                        .formatted(prefix, pooling)
                                + " last-token pooling is supported for decoders; use an embedding model with"
                                + " the architecture bert or qwen3");
            }
        }

        private List<Long> kvBytes(int blocks, int width) throws GgufException {
            List<Long> heads = perBlock("attention.head_count", blocks, List.of());
            List<Long> kvHeads = perBlock("attention.head_count_kv", blocks, heads);
            long headDim = width / Collections.max(heads);
            long fullAttentionBytes = kvBytesPerHead(headDim, "");
            long slidingWindowBytes =
                    hasKey("attention.key_length_swa")
                            ? kvBytesPerHead(headDim, "_swa")
                            : fullAttentionBytes;
            List<Boolean> slidingWindow = slidingWindowBlocks(blocks);
            List<Long> bytes = new ArrayList<>();
            for (int block = 0; block < blocks; block++) {
                bytes.add(
                        kvHeads.get(block)
                                * (slidingWindow.get(block)
                                        ? slidingWindowBytes
                                        : fullAttentionBytes));
            }
            RecurrentState recurrent = new RecurrentState(metadata, prefix);
            if (recurrent.bytesPerBlock() > 0) {
                IntPredicate attention = recurrent.attentionBlocks(blocks);
                IntStream.range(0, blocks)
                        .filter(attention.negate())
                        .forEach(block -> bytes.set(block, 0L));
            }
            return bytes;
        }

        /**
         * The largest of what attention, a feed-forward network and the active experts hold at
         * once.
         */
        private int activationsPerRow(int blocks, int width, long rowWidth) {
            long attention =
                    4
                            * largest("attention.head_count", blocks)
                            * largest("attention.key_length", blocks);
            long dense = 3 * largest("feed_forward_length", blocks);
            long expertLength =
                    hasKey("expert_feed_forward_length")
                            ? largest("expert_feed_forward_length", blocks)
                            : largest("feed_forward_length", blocks);
            long experts = largest("expert_used_count", blocks) * (3 * expertLength + 2L * width);
            return Math.clamp(
                    6 * rowWidth + Math.max(attention, Math.max(dense, experts)),
                    0,
                    Integer.MAX_VALUE);
        }

        /** The value of a key, or its largest one if it has one per layer; 0 if it is missing. */
        private long largest(String key, int blocks) {
            long value =
                    metadata.integers(prefix + key, blocks)
                            .map(Collections::max)
                            .orElse(longOrZero(key));
            return Math.clamp(value, 0, MAX_HIDDEN_LENGTH);
        }

        /** Key plus value bytes per head and position; with MLA, only the shared latent. */
        private long kvBytesPerHead(long fallback, String keySuffix) throws GgufException {
            long key =
                    metadata.integer(prefix + "attention.key_length" + keySuffix).orElse(fallback);
            long value =
                    metadata.integer(prefix + "attention.value_length" + keySuffix)
                            .orElse(fallback);
            if (key < 0 || value < 0 || Math.max(key, value) > Limits.MAX_WIDTH) {
                throw invalid("its attention key or value length is out of range");
            }
            quantizableKv &= TensorType.Q8_0.fitsRows(key) && TensorType.Q8_0.fitsRows(value);
            return (hasKey("attention.key_length_mla") ? key : key + value) * F16_BYTES;
        }

        /** Which layers use sliding-window attention, if the metadata lists it per layer. */
        private List<Boolean> slidingWindowBlocks(int blocks) {
            String key = prefix + "attention.sliding_window_pattern";
            if (metadata.arrayLength(key) != blocks
                    || metadata.elementType(key).orElseThrow() != ValueType.BOOL) {
                return Collections.nCopies(blocks, false);
            }
            return metadata.array(key).orElseThrow().items().stream()
                    .map(new MetadataValue.BoolValue(true)::equals)
                    .toList();
        }

        /** Reads a key that holds either one value for all layers or one value per layer. */
        private List<Long> perBlock(String key, int blocks, List<Long> fallback)
                throws GgufException {
            OptionalLong scalar = metadata.integer(prefix + key);
            List<Long> values;
            if (metadata.type(prefix + key).isEmpty()) {
                values = fallback;
            } else if (scalar.isPresent()) {
                values = Collections.nCopies(blocks, scalar.getAsLong());
            } else {
                values = metadata.integers(prefix + key, blocks).orElse(List.of());
            }
            boolean outOfRange = values.stream().anyMatch(value -> value < 0 || value > MAX_HEADS);
            if (outOfRange || values.size() != blocks || Collections.max(values) == 0) {
                throw invalid(
                        "%s is missing, out of range or not given for each of its %d layers"
                                .formatted(prefix + key, blocks));
            }
            return values;
        }

        private int requireInt(String key, int max) throws GgufException {
            long value = metadata.integer(prefix + key).orElse(-1);
            if (value < 1 || value > max) {
                throw invalid(
                        "%s must be present and between 1 and %d".formatted(prefix + key, max));
            }
            return (int) value;
        }

        private GgufException invalid(String problem) {
            return unsupported(problem + GgufException.REMEDY);
        }

        /** Rejects a model that is intact but unsupported; the message names an alternative. */
        private GgufException unsupported(String problem) {
            return new GgufException("%s cannot be served: %s".formatted(displayName, problem));
        }
    }
}
