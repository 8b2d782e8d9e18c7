package coop.sahkar.model.gguf;

import static coop.sahkar.proto.LlamaRelease.B4916;
import static coop.sahkar.proto.LlamaRelease.V0_5;
import static coop.sahkar.proto.LlamaRelease.V0_9;

import coop.sahkar.proto.LlamaRelease;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The model architectures that can be split by layer with bit-identical results, with the
 * constraints on their shards, plus those that one worker serves unsplit. Each was verified by
 * comparing a chain of its shards with the whole model; for the others, see {@link
 * UntestedArchitectures} and {@link UnsupportedArchitectures}.
 *
 * <p>A row has the value of {@code general.architecture}, the {@link #grain}, the {@link
 * #oldestRelease}, and the properties in which the architecture differs from llama.
 */
public enum Architecture {
    LLAMA("llama", 1, B4916),
    QWEN2("qwen2", 1, B4916),
    QWEN2MOE("qwen2moe", 1, B4916, Flag.OWN_OUTPUT),
    QWEN3("qwen3", 1, V0_5),
    QWEN3MOE("qwen3moe", 1, V0_5, Flag.OWN_OUTPUT),
    PHI3("phi3", 1, B4916),
    GEMMA3("gemma3", 6, B4916, Window.LAST_OF_6),
    OLMO2("olmo2", 1, B4916, LayerKind.POST_NORM, Flag.OWN_OUTPUT),
    STABLELM("stablelm", 1, B4916, Flag.OWN_OUTPUT),
    STARCODER2("starcoder2", 1, B4916),
    MISTRAL3("mistral3", 1, V0_5),
    GPT_OSS("gpt-oss", 2, V0_5, Window.LAST_OF_2, Flag.KEEPS_ALL_ROWS, Flag.OWN_OUTPUT),
    /** Every fourth layer uses global attention without RoPE. */
    LLAMA4("llama4", 4, V0_5),
    /** Every fourth layer has no RoPE. */
    SMOLLM3("smollm3", 4, V0_5),
    COMMAND_R("command-r", 1, V0_5),
    /** Every fourth layer uses global attention without RoPE. */
    COHERE2("cohere2", 4, V0_5, Window.LAST_OF_4),
    EXAONE4("exaone4", 1, V0_5, LayerKind.POST_NORM),
    SEED_OSS("seed_oss", 1, V0_5),
    ERNIE4_5("ernie4_5", 1, V0_5),
    HUNYUAN_DENSE("hunyuan-dense", 1, V0_5),
    HUNYUAN_MOE("hunyuan-moe", 1, V0_5),
    MINIMAX_M2("minimax-m2", 1, V0_5, Flag.OWN_OUTPUT),
    /** Scales its input, which only the first shard may do. */
    GRANITE("granite", 1, V0_5),
    GRANITEMOE("granitemoe", 1, V0_5),
    GEMMA("gemma", 1, V0_5, Entry.SCALED),
    GEMMA2("gemma2", 2, V0_5, Entry.SCALED, Window.LAST_OF_2),
    /** Every sixth layer uses global attention, with a different head size. */
    GEMMA4("gemma4", 6, V0_5, Entry.SCALED, Window.LAST_OF_6, Flag.KEEPS_ALL_ROWS),
    /** Adds a position embedding to the token embedding. */
    GPT2("gpt2", 1, V0_5, Entry.SUM),
    GLM4("glm4", 1, V0_5, Entry.EMBEDDED),
    GLM4MOE("glm4moe", 1, V0_5, Entry.EMBEDDED, Flag.KEEPS_ALL_ROWS),
    /**
     * A vision model served as text only: a token has the same position in all M-RoPE dimensions.
     */
    QWEN3VL("qwen3vl", 1, V0_5, Entry.EMBEDDED),
    QWEN3VLMOE("qwen3vlmoe", 1, V0_5, Entry.EMBEDDED),
    DEEPSEEK2("deepseek2", 1, V0_5, Flag.KEEPS_ALL_ROWS),
    ERNIE4_5_MOE("ernie4_5-moe", 1, V0_5),
    BAILINGMOE2("bailingmoe2", 1, V0_5, Flag.OWN_OUTPUT),
    /** Every fourth layer uses attention; the others are recurrent. */
    QWEN35("qwen35", 4, V0_5, LayerKind.HYBRID, Entry.NAMED_INPUT, Flag.KEEPS_ALL_ROWS),
    QWEN35MOE("qwen35moe", 4, V0_5, LayerKind.HYBRID, Entry.NAMED_INPUT, Flag.KEEPS_ALL_ROWS),
    QWEN3NEXT("qwen3next", 4, V0_5, LayerKind.HYBRID, Entry.NAMED_TOKENS, Flag.KEEPS_ALL_ROWS),
    /** Layers without attention use a convolution over the most recent positions. */
    LFM2("lfm2", 2, V0_5, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    LFM2MOE("lfm2moe", 2, V0_5, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    GRANITEHYBRID("granitehybrid", 2, V0_5, LayerKind.HYBRID),
    /** Each layer is only one of: state space, attention or feed-forward. */
    NEMOTRON_H("nemotron_h", 2, V0_5, LayerKind.SINGLE, Flag.KEEPS_ALL_ROWS),
    NEMOTRON_H_MOE("nemotron_h_moe", 2, V0_5, LayerKind.SINGLE, Flag.KEEPS_ALL_ROWS),
    QWEN2VL("qwen2vl", 1, V0_9, Entry.EMBEDDED),
    MISTRAL4("mistral4", 1, V0_9),
    DEEPSEEK32("deepseek32", 1, V0_9),
    MINIMAX_M3("minimax-m3", 1, V0_9, Flag.IRREGULAR_SPLITS, Flag.SEPARATE_CACHES, Flag.OWN_OUTPUT),
    GLM_DSA("glm-dsa", 1, V0_9, Flag.IRREGULAR_SPLITS),
    STEP35(
            "step35",
            1,
            V0_9,
            Window.LISTED,
            Flag.IRREGULAR_SPLITS,
            Flag.EXITS_AT_MTP_INPUT,
            Flag.OWN_OUTPUT),
    MIMO2(
            "mimo2",
            1,
            V0_9,
            Window.LISTED,
            Flag.IRREGULAR_SPLITS,
            Flag.EXITS_AT_MTP_INPUT,
            Flag.OWN_OUTPUT),
    GLM5_NEXT(
            "glm5-next",
            1,
            V0_9,
            LayerKind.HYPER_CONNECTED,
            Entry.STREAMS,
            Flag.IRREGULAR_SPLITS,
            Flag.OWN_OUTPUT),
    QWEN4EXP(
            "qwen4exp",
            1,
            V0_9,
            LayerKind.HYPER_CONNECTED,
            Entry.STREAMS,
            Flag.IRREGULAR_SPLITS,
            Flag.EXITS_AT_MTP_INPUT),
    DEEPSEEK4(
            "deepseek4",
            1,
            V0_9,
            LayerKind.HYPER_CONNECTED,
            Entry.STREAMS,
            Flag.IRREGULAR_SPLITS,
            Flag.SEPARATE_CACHES,
            Flag.EXITS_AT_MTP_INPUT,
            Flag.OWN_OUTPUT),
    DEEPSEEK41(
            "deepseek41",
            1,
            V0_9,
            LayerKind.HYPER_CONNECTED,
            Entry.STREAMS,
            Flag.IRREGULAR_SPLITS,
            Flag.SEPARATE_CACHES,
            Flag.OWN_OUTPUT),
    MUSE_GLIMMER(
            "muse-glimmer",
            1,
            V0_9,
            Entry.NORMALIZED,
            Window.LAST_OF_4,
            Flag.IRREGULAR_SPLITS,
            Flag.OWN_OUTPUT),
    MUSE_SPARK(
            "muse-spark",
            1,
            V0_9,
            Entry.NORMALIZED,
            Window.LISTED,
            Flag.IRREGULAR_SPLITS,
            Flag.OWN_OUTPUT),
    /** Some layers read an earlier layer's KV cache, or reuse its indexer's selection. */
    MISTRAL_LARGE4("mistral-large4", 1, V0_9, Flag.IRREGULAR_SPLITS, Flag.OWN_OUTPUT),
    HY_V3("hy_v3", 1, V0_9),
    /** Laguna M.1 has no sliding window. */
    LAGUNA("laguna", 1, V0_9, Window.FIRST_OF_4, Flag.IRREGULAR_SPLITS),
    /**
     * Never split: every layer attends to hidden states that earlier layers have saved, and a
     * shard's graph has no tensor for those of other shards.
     */
    KIMI_K3("kimi-k3", 1, V0_9, LayerKind.ANY, Flag.UNSPLITTABLE, Flag.OWN_OUTPUT),
    /**
     * Any of {@link UnsplittableArchitectures} and {@link EncoderArchitectures}; random-weight
     * models use the most unusual one, gemma3n.
     */
    WHOLE("gemma3n", 1, V0_5, LayerKind.ANY, Flag.UNSPLITTABLE);

    public static final String DEFAULT_EXIT_TENSOR = "l_out";

    /** Some graphs give their last layer's output this name, without a layer number. */
    public static final String MTP_INPUT_TENSOR = "h_nextn";

    /** The most sessions in a shard whose sequences each have a KV cache of their own. */
    public static final int MAX_SEPARATE_CACHES = 4;

    private final String id;
    private final int grain;
    private final LlamaRelease oldestRelease;
    private final LayerKind layerKind;
    private final Entry entry;
    private final Window window;

    @SuppressWarnings("ImmutableEnumChecker") // Set.of is immutable
    private final Set<Property> properties;

    Architecture(String id, int grain, LlamaRelease oldestRelease, Property... properties) {
        this.id = id;
        this.grain = grain;
        this.oldestRelease = oldestRelease;
        this.layerKind = find(properties, LayerKind.class).orElse(LayerKind.LLAMA);
        this.entry = find(properties, Entry.class).orElse(Entry.BATCH);
        this.window = find(properties, Window.class).orElse(Window.NONE);
        this.properties = Set.of(properties);
    }

    private static <T> Optional<T> find(Property[] properties, Class<T> type) {
        return Arrays.stream(properties).filter(type::isInstance).map(type::cast).findFirst();
    }

    /** Returns the value of {@code general.architecture}. */
    public String id() {
        return id;
    }

    /**
     * Returns the split granularity: spans start at a multiple of this many layers and have at
     * least this many. (A gemma3 shard without a global attention layer leaves an unused,
     * unallocated attention mask that crashes b4916.)
     */
    public int grain() {
        return grain;
    }

    /** True if its models can be split across workers. */
    public boolean isSplittable() {
        return !properties.contains(Flag.UNSPLITTABLE);
    }

    /** True if its {@link SplitPoints} follow from a model's metadata, and not from its grain. */
    boolean hasIrregularSplitPoints() {
        return properties.contains(Flag.IRREGULAR_SPLITS);
    }

    /**
     * True if its sequences cannot share a unified KV cache. llama.cpp never unifies DeepSeek V4's,
     * and in a unified one it silently replaces MiniMax M3's sparse attention with dense attention.
     */
    public boolean needsSeparateCaches() {
        return properties.contains(Flag.SEPARATE_CACHES);
    }

    /** True if llama.cpp can compute its last layer for rows that request no logits. */
    public boolean keepsAllRows() {
        return properties.contains(Flag.KEEPS_ALL_ROWS);
    }

    Window window() {
        return window;
    }

    boolean hasHyperConnections() {
        return layerKind == LayerKind.HYPER_CONNECTED;
    }

    boolean isDeepseekV4() {
        return this == DEEPSEEK4 || this == DEEPSEEK41;
    }

    /** Returns the oldest supported llama.cpp release that loads it. */
    public LlamaRelease oldestRelease() {
        return oldestRelease;
    }

    /** True if every file, and so every shard, must contain {@code output.weight}. */
    boolean outputRequired() {
        return properties.contains(Flag.OWN_OUTPUT);
    }

    /**
     * Returns the graph tensor that incoming hidden states overwrite; empty if llama.cpp takes them
     * as batch embeddings.
     */
    String entryTensor() {
        return entry.tensor;
    }

    /** Returns llama.cpp's name for a layer's output tensor, without the layer number. */
    String exitTensor() {
        if (properties.contains(Flag.EXITS_AT_MTP_INPUT)) {
            return MTP_INPUT_TENSOR;
        }
        return layerKind == LayerKind.SINGLE ? "nemotron_h_block_out" : DEFAULT_EXIT_TENSOR;
    }

    /** Returns the tensors that every layer needs: one from each list. */
    List<List<String>> blockTensors() {
        return layerKind.tensors();
    }

    /** Returns the supported architecture with that name. */
    public static Optional<Architecture> ofId(String id) {
        return UnsplittableArchitectures.contains(id) || EncoderArchitectures.contains(id)
                ? Optional.of(WHOLE)
                : Arrays.stream(values())
                        .filter(architecture -> architecture.id.equals(id))
                        .findFirst();
    }

    /** A way in which an architecture differs from llama. */
    interface Property {}

    private enum Flag implements Property {
        /** llama.cpp does not fall back to the token embedding if the output matrix is missing. */
        OWN_OUTPUT,
        /** The last layer's output is named {@link Architecture#MTP_INPUT_TENSOR}. */
        EXITS_AT_MTP_INPUT,
        /** See {@link Architecture#hasIrregularSplitPoints}. */
        IRREGULAR_SPLITS,
        /** See {@link Architecture#needsSeparateCaches}. */
        SEPARATE_CACHES,
        /** See {@link Architecture#keepsAllRows}. */
        KEEPS_ALL_ROWS,
        UNSPLITTABLE
    }

    /**
     * Which layers llama.cpp gives full attention instead of a sliding window, unless a file says
     * otherwise.
     */
    enum Window implements Property {
        /** There is no window, or workers keep all positions in spite of it. */
        NONE(0),
        /** Every file lists the layers. */
        LISTED(1),
        LAST_OF_2(2),
        LAST_OF_4(4),
        LAST_OF_6(6),
        FIRST_OF_4(4);

        final int period;

        Window(int period) {
            this.period = period;
        }
    }

    /**
     * Where hidden states enter the graph: as batch embeddings if llama.cpp passes those through
     * unchanged, otherwise by overwriting the named tensor that the first layer reads.
     */
    private enum Entry implements Property {
        BATCH(""),
        EMBEDDED("embd"),
        SCALED("inp_scaled"),
        NORMALIZED("embd_norm"),
        SUM("inpL"),
        NAMED_INPUT("model.input_embed"),
        NAMED_TOKENS("model.embed_tokens"),
        /** The embedding, repeated for each residual stream. */
        STREAMS("hc_init");

        private final String tensor;

        Entry(String tensor) {
            this.tensor = tensor;
        }
    }

    /** The structure of an architecture's layers. */
    private enum LayerKind implements Property {
        LLAMA,
        POST_NORM,
        /** Some layers use attention, others are recurrent. */
        HYBRID,
        /** Like {@link #HYBRID}, with feed-forward parts in separate layers. */
        SINGLE,
        /** Layers read and write several residual streams. */
        HYPER_CONNECTED,
        /** The layers' tensors are not checked. */
        ANY;

        List<List<String>> tensors() {
            return switch (this) {
                case ANY -> List.of();
                case HYPER_CONNECTED ->
                        List.of(
                                List.of("hc_attn_fn.weight", "hc_attn_norm.weight"),
                                List.of("ffn_down.weight", "ffn_down_exps.weight"));
                case LLAMA ->
                        List.of(
                                List.of("attn_norm.weight"),
                                List.of("attn_q.weight", "attn_qkv.weight", "attn_q_b.weight"),
                                List.of("attn_output.weight"),
                                List.of("ffn_down.weight", "ffn_down_exps.weight"));
                case SINGLE ->
                        List.of(
                                List.of("attn_norm.weight"),
                                List.of(
                                        "attn_output.weight",
                                        "ssm_out.weight",
                                        "ffn_down.weight",
                                        "ffn_down_exps.weight"));
                case POST_NORM ->
                        List.of(
                                List.of("attn_q.weight"),
                                List.of("attn_output.weight"),
                                List.of("post_attention_norm.weight"),
                                List.of("ffn_down.weight"),
                                List.of("post_ffw_norm.weight"));
                case HYBRID ->
                        List.of(
                                List.of("attn_norm.weight"),
                                List.of(
                                        "attn_output.weight",
                                        "ssm_out.weight",
                                        "shortconv.out_proj.weight"),
                                List.of("ffn_down.weight", "ffn_down_exps.weight"));
            };
        }
    }
}
