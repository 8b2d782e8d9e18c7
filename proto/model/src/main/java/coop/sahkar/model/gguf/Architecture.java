package coop.sahkar.model.gguf;

import static coop.sahkar.proto.LlamaRelease.B4916;
import static coop.sahkar.proto.LlamaRelease.V0_5;
import static coop.sahkar.proto.LlamaRelease.V0_9;

import coop.sahkar.proto.LlamaRelease;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * The model architectures that can be split by layer with bit-identical results, with the
 * constraints on their shards, plus those that one worker serves unsplit. Each was verified by
 * comparing a chain of its shards with the whole model; any other is rejected by name, see {@link
 * UnsupportedArchitectures}.
 */
public enum Architecture {
    LLAMA("llama", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    QWEN2("qwen2", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    QWEN2MOE("qwen2moe", 1, B4916, Output.OWN, LayerKind.LLAMA),
    QWEN3("qwen3", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    QWEN3MOE("qwen3moe", 1, V0_5, Output.OWN, LayerKind.LLAMA),
    PHI3("phi3", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /**
     * Every sixth layer, counted from layer 0, uses global attention; the others use a sliding
     * window.
     */
    GEMMA3("gemma3", 6, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    OLMO2("olmo2", 1, B4916, Output.OWN, LayerKind.POST_NORM),
    STABLELM("stablelm", 1, B4916, Output.OWN, LayerKind.LLAMA),
    STARCODER2("starcoder2", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    MISTRAL3("mistral3", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every second layer uses sliding-window attention. */
    GPT_OSS("gpt-oss", 2, V0_5, Output.OWN, LayerKind.LLAMA),
    /** Every fourth layer uses global attention without RoPE. */
    LLAMA4("llama4", 4, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every fourth layer has no RoPE. */
    SMOLLM3("smollm3", 4, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    COMMAND_R("command-r", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every fourth layer uses global attention without RoPE. */
    COHERE2("cohere2", 4, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    EXAONE4("exaone4", 1, V0_5, Output.MAY_BE_TIED, LayerKind.POST_NORM),
    SEED_OSS("seed_oss", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    ERNIE4_5("ernie4_5", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    HUNYUAN_DENSE("hunyuan-dense", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    HUNYUAN_MOE("hunyuan-moe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    MINIMAX_M2("minimax-m2", 1, V0_5, Output.OWN, LayerKind.LLAMA),
    /** Scales its input, which only the first shard may do. */
    GRANITE("granite", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    GRANITEMOE("granitemoe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    GEMMA("gemma", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SCALED),
    /** Every second layer uses sliding-window attention. */
    GEMMA2("gemma2", 2, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SCALED),
    /** Every sixth layer uses global attention, with a different head size. */
    GEMMA4("gemma4", 6, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SCALED),
    /** Adds a position embedding to the token embedding. */
    GPT2("gpt2", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SUM),
    GLM4("glm4", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    GLM4MOE("glm4moe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    /**
     * A vision model served as text only: a token has the same position in all M-RoPE dimensions.
     */
    QWEN3VL("qwen3vl", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    QWEN3VLMOE("qwen3vlmoe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    DEEPSEEK2("deepseek2", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    ERNIE4_5_MOE("ernie4_5-moe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    BAILINGMOE2("bailingmoe2", 1, V0_5, Output.OWN, LayerKind.LLAMA),
    /** Every fourth layer uses attention; the others are recurrent. */
    QWEN35("qwen35", 4, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_INPUT),
    QWEN35MOE("qwen35moe", 4, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_INPUT),
    QWEN3NEXT("qwen3next", 4, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    /** Layers without attention use a convolution over the most recent positions. */
    LFM2("lfm2", 2, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    LFM2MOE("lfm2moe", 2, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    GRANITEHYBRID("granitehybrid", 2, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID),
    /** Each layer is only one of: state space, attention or feed-forward. */
    NEMOTRON_H("nemotron_h", 2, V0_5, Output.MAY_BE_TIED, LayerKind.SINGLE),
    NEMOTRON_H_MOE("nemotron_h_moe", 2, V0_5, Output.MAY_BE_TIED, LayerKind.SINGLE),
    QWEN2VL("qwen2vl", 1, V0_9, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    MISTRAL4("mistral4", 1, V0_9, Output.MAY_BE_TIED, LayerKind.LLAMA),
    DEEPSEEK32("deepseek32", 1, V0_9, Output.MAY_BE_TIED, LayerKind.LLAMA),
    MINIMAX_M3("minimax-m3", 1, V0_9, Output.OWN, LayerKind.LLAMA),
    GLM_DSA("glm-dsa", 1, V0_9, Output.MAY_BE_TIED, LayerKind.LLAMA),
    STEP35("step35", 1, V0_9, Output.OWN, LayerKind.LLAMA),
    MIMO2("mimo2", 1, V0_9, Output.OWN, LayerKind.LLAMA),
    GLM5_NEXT("glm5-next", 1, V0_9, Output.OWN, LayerKind.HYPER_CONNECTED, Entry.STREAMS),
    QWEN4EXP("qwen4exp", 1, V0_9, Output.MAY_BE_TIED, LayerKind.HYPER_CONNECTED, Entry.STREAMS),
    DEEPSEEK4("deepseek4", 1, V0_9, Output.OWN, LayerKind.HYPER_CONNECTED, Entry.STREAMS),
    DEEPSEEK41("deepseek41", 1, V0_9, Output.OWN, LayerKind.HYPER_CONNECTED, Entry.STREAMS),
    /**
     * Never split: every layer attends to hidden states that earlier layers have saved, and a
     * shard's graph has no tensor for those of other shards.
     */
    KIMI_K3("kimi-k3", 1, V0_9, Output.OWN, LayerKind.ANY),
    /**
     * Any of {@link UnsplittableArchitectures} and {@link EncoderArchitectures}; random-weight
     * models use the most unusual one, gemma3n.
     */
    WHOLE("gemma3n", 1, V0_5, Output.MAY_BE_TIED, LayerKind.ANY);

    public static final String DEFAULT_EXIT_TENSOR = "l_out";

    /** Some graphs give their last layer's output this name, without a layer number. */
    public static final String MTP_INPUT_TENSOR = "h_nextn";

    /** The most sessions in a shard whose sequences each have a KV cache of their own. */
    public static final int MAX_SEPARATE_CACHES = 4;

    /** Whether llama.cpp falls back to the token embedding if the output matrix is missing. */
    enum Output {
        MAY_BE_TIED,
        OWN
    }

    private final String id;
    private final int grain;
    private final LlamaRelease oldestRelease;
    private final Output output;
    private final LayerKind layerKind;
    private final Entry entry;

    Architecture(
            String id, int grain, LlamaRelease oldestRelease, Output output, LayerKind layerKind) {
        this(id, grain, oldestRelease, output, layerKind, Entry.BATCH);
    }

    Architecture(
            String id,
            int grain,
            LlamaRelease oldestRelease,
            Output output,
            LayerKind layerKind,
            Entry entry) {
        this.id = id;
        this.grain = grain;
        this.oldestRelease = oldestRelease;
        this.output = output;
        this.layerKind = layerKind;
        this.entry = entry;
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
        return this != WHOLE && this != KIMI_K3;
    }

    /** True if its {@link SplitPoints} follow from a model's metadata, and not from its grain. */
    boolean hasIrregularSplitPoints() {
        return hasHyperConnections()
                || this == GLM_DSA
                || this == MINIMAX_M3
                || this == STEP35
                || this == MIMO2;
    }

    /**
     * True if its sequences cannot share a unified KV cache. llama.cpp never unifies DeepSeek V4's,
     * and in a unified one it silently replaces MiniMax M3's sparse attention with dense attention.
     */
    public boolean needsSeparateCaches() {
        return isDeepseekV4() || this == MINIMAX_M3;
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
        return output == Output.OWN;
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
        if (this == DEEPSEEK4 || this == QWEN4EXP || this == STEP35 || this == MIMO2) {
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

    /**
     * Where hidden states enter the graph: as batch embeddings if llama.cpp passes those through
     * unchanged, otherwise by overwriting the named tensor that the first layer reads.
     */
    private enum Entry {
        BATCH(""),
        EMBEDDED("embd"),
        SCALED("inp_scaled"),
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
    private enum LayerKind {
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
