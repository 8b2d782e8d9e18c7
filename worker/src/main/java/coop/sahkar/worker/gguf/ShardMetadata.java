package coop.sahkar.worker.gguf;

import coop.sahkar.proto.Span;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;

/** What a shard's metadata says differently from the whole model's. */
final class ShardMetadata {
    /** Rows of the embedding of a stage that never sees a token. */
    static final int MIDDLE_VOCABULARY = 32;

    static final String MODEL_KEY = "sahkar.model";
    static final String FIRST_KEY = "sahkar.span.first";
    static final String END_KEY = "sahkar.span.end";
    static final String BLOCKS_KEY = "sahkar.block_count";

    /** The tensor that hidden states overwrite, where they cannot come in a batch. */
    static final String ENTRY_KEY = "sahkar.entry";

    /** What llama.cpp calls the output of a block, where it is not as usual. */
    static final String EXIT_KEY = "sahkar.exit";

    /** How many blocks at the end only predict further tokens; a shard has none. */
    static final String PREDICTING = "nextn_predict_layers";

    /** How many blocks at the beginning have no experts. */
    private static final String DENSE = "leading_dense_block_count";

    /** Into how many blocks a picture goes; with text alone, into none. */
    private static final String PICTURES = "n_deepstack_layers";

    /** Up to so many positions llama.cpp takes the one list of factors, and beyond the other. */
    private static final String FACTORS_CHANGE = "rope.scaling.original_context_length";

    /** Keys that may hold an array with an entry for each block. */
    private static final Set<String> PER_BLOCK =
            Set.of(
                    "attention.head_count",
                    "attention.head_count_kv",
                    "feed_forward_length",
                    "expert_feed_forward_length",
                    "expert_used_count",
                    "attention.sliding_window_pattern",
                    "attention.recurrent_layers");

    /** By what a token's embedding is multiplied; hidden states of a stage before are not. */
    private static final String EMBEDDING_SCALE = "embedding_scale";

    private final ModelManifest manifest;
    private final Metadata source;
    private final Span span;
    private final String prefix;

    private ShardMetadata(ModelManifest manifest, Span span, Metadata source) {
        this.manifest = manifest;
        this.source = source;
        this.span = span;
        this.prefix = manifest.architecture() + ".";
    }

    /**
     * @param source all key-value pairs of the published file; without the tokenizer's for a span
     *     that needs none
     */
    static Metadata of(ModelManifest manifest, Span span, Metadata source) {
        return new ShardMetadata(manifest, span, source).build();
    }

    private Metadata build() {
        boolean tokens = manifest.needsTokenizer(span);
        MetadataBuilder builder = new MetadataBuilder();
        builder.copy(
                source,
                key ->
                        (tokens || !ModelManifest.leavesOut(key))
                                && !ModelManifest.adds(key)
                                && !key.equals(prefix + PREDICTING)
                                && !key.startsWith("split."));
        builder.u32(prefix + "block_count", span.length());
        if (!tokens) {
            builder.text("tokenizer.ggml.model", "no_vocab");
            builder.u32(prefix + "vocab_size", MIDDLE_VOCABULARY);
        } else if (!manifest.chatTemplate().isEmpty()) {
            builder.text("tokenizer.chat_template", manifest.chatTemplate());
        }
        if (manifest.architecture().equals(Architecture.PHI3.id())) {
            phi3Window(source, manifest.blockCount())
                    .ifPresent(window -> builder.u32(prefix + "attention.sliding_window", window));
        }
        if (!span.isHead() && source.type(prefix + EMBEDDING_SCALE).isPresent()) {
            builder.f32(prefix + EMBEDDING_SCALE, 1);
        }
        if (source.type(prefix + PICTURES).isPresent()) {
            builder.u32(prefix + PICTURES, 0);
        }
        source.whole(prefix + DENSE)
                .ifPresent(count -> builder.u32(prefix + DENSE, Math.max(0, count - span.first())));
        if (manifest.architecture().equals(Architecture.DEEPSEEK2.id())) {
            deepseek(builder);
        }
        if (GemmaScale.isLarge(manifest.architecture(), manifest.blockCount())
                && span.length() < manifest.blockCount()) {
            builder.f32(prefix + GemmaScale.FACTOR, GemmaScale.factor(source, prefix));
        }
        if (manifest.tensor("rope_factors_long.weight").isPresent()) {
            // By its own room each stage would choose; so all take the factors for long texts.
            builder.u32(prefix + FACTORS_CHANGE, 1);
        }
        PER_BLOCK.forEach(key -> slice(builder, prefix + key));
        Architecture architecture = Architecture.ofId(manifest.architecture()).orElseThrow();
        if (!span.isHead() && !architecture.entryTensor().isEmpty()) {
            builder.text(ENTRY_KEY, architecture.entryTensor());
        }
        if (!architecture.exitTensor().equals(Architecture.USUAL_EXIT)) {
            builder.text(EXIT_KEY, architecture.exitTensor());
        }
        builder.text(MODEL_KEY, manifest.id());
        builder.u32(FIRST_KEY, span.first());
        builder.u32(END_KEY, span.end());
        builder.u32(BLOCKS_KEY, manifest.blockCount());
        return builder.build();
    }

    /** Says what llama.cpp would else guess from the number of blocks. */
    private void deepseek(MetadataBuilder builder) {
        int blocks = manifest.blockCount();
        if (DeepseekVariants.lite(blocks, manifest.vocabulary())) {
            builder.u32(prefix + "attention.q_lora_rank", 0);
        }
        if (source.whole(prefix + "expert_gating_func").orElse(0) == 0) {
            int gating = DeepseekVariants.gating(blocks, manifest.vocabulary());
            builder.u32(prefix + "expert_gating_func", gating);
        }
    }

    private void slice(MetadataBuilder builder, String key) {
        ValueType element = source.elementType(key).orElse(ValueType.ARRAY);
        boolean plain = element != ValueType.ARRAY && element != ValueType.STRING;
        if (!plain
                || source.sequenceLength(key) != source.whole(prefix + "block_count").orElse(0)) {
            return;
        }
        MetadataValue.ArrayValue all = source.sequence(key).orElseThrow();
        List<MetadataValue> part = all.items().subList(span.first(), span.end());
        builder.sequence(key, element, part);
    }

    /**
     * The window a phi3 model attends to. llama.cpp guesses it from the number of blocks where old
     * files do not say it; a shard has another number of blocks and must say it.
     */
    static OptionalLong phi3Window(Metadata metadata, int blocks) {
        OptionalLong said = metadata.whole("phi3.attention.sliding_window");
        if (said.isPresent()) {
            return said;
        }
        long context = metadata.whole("phi3.context_length").orElse(0);
        long kvHeads = metadata.whole("phi3.attention.head_count_kv").orElse(0);
        if ((blocks == 32 || blocks == 40) && context == 4096) {
            return OptionalLong.of(2047);
        }
        if (blocks == 32 && kvHeads == 32 && context == 131_072) {
            return OptionalLong.of(262_144);
        }
        if (blocks == 40 && context == 131_072) {
            return OptionalLong.of(131_072);
        }
        return OptionalLong.empty();
    }
}
