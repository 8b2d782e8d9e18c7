package coop.sahkar.model.gguf.synthetic;

import coop.sahkar.model.gguf.Architecture;
import java.util.EnumSet;
import java.util.Set;

/** The ways in which an architecture's layers differ from llama's. */
enum ArchitectureTrait {
    /** LayerNorm with a bias, instead of RMSNorm. */
    BIASED_NORMS,
    /** LayerNorm without a bias, instead of RMSNorm. */
    LAYER_NORMS,
    /** No norm before attention. */
    NO_ATTENTION_NORM,
    /** No norm before the feed-forward network. */
    NO_FEED_FORWARD_NORM,
    /** The norm before the feed-forward network is named {@code post_attention_norm}. */
    POST_ATTENTION_NORM,
    /** Norms after both attention and the feed-forward network. */
    POST_NORMS,
    /** Queries and keys are normalized per head. */
    HEAD_NORMS,
    /** Queries and keys are normalized across all heads. */
    FULL_QK_NORMS,
    /** The query, key and value projections have biases. */
    PROJECTION_BIAS,
    /** The attention output projection has a bias. */
    OUTPUT_BIAS,
    /** The feed-forward network has biases. */
    FEED_FORWARD_BIAS,
    /** The query, key and value projections are one matrix. */
    FUSED_QKV,
    /** The gate and up projections are one matrix. */
    FUSED_GATE,
    /** Multi-head latent attention (MLA): keys and values share one latent, queries use another. */
    LATENT_ATTENTION,
    /** Learned position embeddings are added to the token embeddings. */
    POSITION_EMBEDDING,
    /** Multi-axis RoPE, and image features are injected into several layers (DeepStack). */
    VISION,
    /** Some layers use sliding-window attention with half the head size. */
    HALF_SWA_HEADS,
    /** The feed-forward network has no separate gate matrix. */
    UNGATED,
    /** Heads have learned attention sinks. */
    ATTENTION_SINKS,
    /** Long contexts use different RoPE factors. */
    LONG_ROPE,
    /** Some layers use sliding-window attention. */
    SLIDING_WINDOW,
    /** Most layers replace attention with a recurrent gated delta net. */
    DELTA_NET,
    /** Most layers replace attention with a short convolution. */
    SHORT_CONVOLUTION,
    /** Most layers replace attention with Mamba 2. */
    MAMBA,
    /** Each layer has only one of attention, a recurrent state or a feed-forward network. */
    SINGLE_SUBLAYER,
    /** The architecture exists only as a mixture of experts. */
    EXPERTS_ONLY,
    /** The first layers have no experts. */
    LEADING_DENSE,
    /** One extra layer for multi-token prediction. */
    MTP,
    /** Experts have their own feed-forward length. */
    EXPERT_LENGTH,
    /** Experts have biases. */
    EXPERT_BIAS,
    /** The expert router has a score correction bias. */
    ROUTER_BIAS,
    /** One shared expert processes every token. */
    SHARED_EXPERT,
    /** The shared expert has a gate. */
    GATED_SHARED_EXPERT,
    /** Layers pass on four hidden states, of which one goes through attention. */
    ALTUP,
    /** Per-layer arrays give the sliding-window layers, which have more heads. */
    WINDOW_PATTERN,
    /** Attention reads only the positions that an indexer selects. */
    INDEXER,
    /** Attention reads a sliding window and compressed rows, as in DeepSeek V4. */
    COMPRESSED_ATTENTION,
    /** Layers read and write four residual streams. */
    HYPER_CONNECTIONS,
    /** Most layers replace attention with Kimi Delta Attention. */
    KDA,
    /** Layers attend to the hidden states that earlier layers have saved. */
    ATTENTION_RESIDUALS,
    /** The attention output has a gate. */
    ATTENTION_GATE,
    /** Experts work in a narrower space, and residual connections have weights per element. */
    LATENT_EXPERTS,
    /** Every fourth layer has no RoPE, and the later of those read an earlier one's KV cache. */
    SHARED_KV,
    /** Multi-axis RoPE. */
    MROPE,
    /** Logits are scaled by a required metadata value. */
    LOGIT_SCALE,
    /** Embeddings and residual contributions are scaled. */
    SCALED,
    /** The embedding is always also the output matrix. */
    ALWAYS_TIED;

    /** Returns the traits of an architecture. */
    static Set<ArchitectureTrait> of(Architecture architecture) {
        return switch (architecture) {
            case LLAMA, MISTRAL3, SMOLLM3, ERNIE4_5 -> EnumSet.noneOf(ArchitectureTrait.class);
            case QWEN2 -> EnumSet.of(PROJECTION_BIAS);
            case QWEN2VL -> EnumSet.of(PROJECTION_BIAS, MROPE);
            case QWEN3, HUNYUAN_DENSE -> EnumSet.of(HEAD_NORMS);
            case QWEN3VL -> EnumSet.of(HEAD_NORMS, VISION);
            case PHI3 -> EnumSet.of(FUSED_QKV, FUSED_GATE, UNGATED, SLIDING_WINDOW, LONG_ROPE);
            case GEMMA -> EnumSet.of(ALWAYS_TIED);
            case GEMMA2 -> EnumSet.of(POST_NORMS, SLIDING_WINDOW, ALWAYS_TIED);
            case GEMMA3 -> EnumSet.of(HEAD_NORMS, POST_NORMS, SLIDING_WINDOW);
            case WHOLE -> EnumSet.of(HEAD_NORMS, POST_NORMS, SLIDING_WINDOW, ALTUP, ALWAYS_TIED);
            case GEMMA4 ->
                    EnumSet.of(HEAD_NORMS, POST_NORMS, SLIDING_WINDOW, HALF_SWA_HEADS, ALWAYS_TIED);
            case OLMO2 ->
                    EnumSet.of(NO_ATTENTION_NORM, NO_FEED_FORWARD_NORM, FULL_QK_NORMS, POST_NORMS);
            case EXAONE4 ->
                    EnumSet.of(NO_ATTENTION_NORM, NO_FEED_FORWARD_NORM, HEAD_NORMS, POST_NORMS);
            case STABLELM -> EnumSet.of(BIASED_NORMS);
            case STARCODER2 ->
                    EnumSet.of(
                            BIASED_NORMS, PROJECTION_BIAS, OUTPUT_BIAS, FEED_FORWARD_BIAS, UNGATED);
            case GPT2 -> {
                Set<ArchitectureTrait> traits = of(Architecture.STARCODER2);
                traits.addAll(EnumSet.of(FUSED_QKV, POSITION_EMBEDDING));
                yield traits;
            }
            case SEED_OSS -> EnumSet.of(PROJECTION_BIAS, POST_ATTENTION_NORM);
            case GLM4 -> EnumSet.of(POST_NORMS, FUSED_GATE, UNGATED, PROJECTION_BIAS);
            case COMMAND_R ->
                    EnumSet.of(LAYER_NORMS, NO_FEED_FORWARD_NORM, LOGIT_SCALE, ALWAYS_TIED);
            case COHERE2 ->
                    EnumSet.of(
                            LAYER_NORMS,
                            NO_FEED_FORWARD_NORM,
                            LOGIT_SCALE,
                            SLIDING_WINDOW,
                            ALWAYS_TIED);
            case GRANITE -> EnumSet.of(LOGIT_SCALE, SCALED);
            case LFM2 -> EnumSet.of(SHORT_CONVOLUTION, HEAD_NORMS);
            case GRANITEHYBRID -> EnumSet.of(MAMBA, LOGIT_SCALE, SCALED);
            case NEMOTRON_H ->
                    EnumSet.of(MAMBA, SINGLE_SUBLAYER, UNGATED, NO_FEED_FORWARD_NORM, LAYER_NORMS);
            case QWEN35 -> EnumSet.of(DELTA_NET, HEAD_NORMS, POST_ATTENTION_NORM, MTP);
            case MUSE_GLIMMER ->
                    EnumSet.of(HEAD_NORMS, POST_NORMS, ATTENTION_GATE, SLIDING_WINDOW, LOGIT_SCALE);
            default -> {
                Set<ArchitectureTrait> traits = ofMoe(architecture);
                traits.add(EXPERTS_ONLY);
                yield traits;
            }
        };
    }

    /** Returns the traits of a mixture-of-experts architecture. */
    private static Set<ArchitectureTrait> ofMoe(Architecture architecture) {
        return switch (architecture) {
            case QWEN2MOE ->
                    EnumSet.of(PROJECTION_BIAS, EXPERT_LENGTH, SHARED_EXPERT, GATED_SHARED_EXPERT);
            case QWEN3MOE -> EnumSet.of(HEAD_NORMS, EXPERT_LENGTH);
            case QWEN3VLMOE -> EnumSet.of(HEAD_NORMS, EXPERT_LENGTH, VISION);
            case HUNYUAN_MOE -> EnumSet.of(HEAD_NORMS, SHARED_EXPERT);
            case GPT_OSS -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(
                                POST_ATTENTION_NORM, PROJECTION_BIAS, OUTPUT_BIAS, ATTENTION_SINKS);
                traits.addAll(EnumSet.of(SLIDING_WINDOW, EXPERT_LENGTH, EXPERT_BIAS));
                yield traits;
            }
            case QWEN35MOE, QWEN3NEXT, LFM2MOE, NEMOTRON_H_MOE -> ofHybridMoe(architecture);
            case MINIMAX_M2 -> EnumSet.of(FULL_QK_NORMS, ROUTER_BIAS);
            case LLAMA4 -> EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT);
            case GRANITEMOE -> EnumSet.of(LOGIT_SCALE, SCALED);
            case ERNIE4_5_MOE -> EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, LEADING_DENSE);
            case DEEPSEEK2 ->
                    EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, LEADING_DENSE, LATENT_ATTENTION, MTP);
            case MISTRAL4 ->
                    EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, LEADING_DENSE, LATENT_ATTENTION);
            case BAILINGMOE2 -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, LEADING_DENSE);
                traits.addAll(EnumSet.of(HEAD_NORMS, ROUTER_BIAS, FUSED_QKV));
                yield traits;
            }
            case GLM4MOE -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, LEADING_DENSE);
                traits.addAll(EnumSet.of(HEAD_NORMS, ROUTER_BIAS, PROJECTION_BIAS));
                traits.addAll(EnumSet.of(POST_ATTENTION_NORM, MTP));
                yield traits;
            }
            case HY_V3 ->
                    EnumSet.of(
                            EXPERT_LENGTH,
                            SHARED_EXPERT,
                            LEADING_DENSE,
                            HEAD_NORMS,
                            ROUTER_BIAS,
                            MTP);
            default -> ofLargeMoe(architecture);
        };
    }

    /** Returns the traits of a mixture-of-experts architecture with recurrent layers. */
    private static Set<ArchitectureTrait> ofHybridMoe(Architecture architecture) {
        return switch (architecture) {
            case QWEN35MOE, QWEN3NEXT -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(DELTA_NET, HEAD_NORMS, POST_ATTENTION_NORM);
                traits.addAll(EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, GATED_SHARED_EXPERT, MTP));
                yield traits;
            }
            case LFM2MOE -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(SHORT_CONVOLUTION, HEAD_NORMS, EXPERT_LENGTH);
                traits.addAll(EnumSet.of(ROUTER_BIAS, LEADING_DENSE));
                yield traits;
            }
            case NEMOTRON_H_MOE -> {
                Set<ArchitectureTrait> traits = of(Architecture.NEMOTRON_H);
                traits.addAll(EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, ROUTER_BIAS));
                yield traits;
            }
            default -> throw new IllegalArgumentException(architecture.id());
        };
    }

    /** Returns the traits of an architecture with sparse, hybrid or sliding-window attention. */
    private static Set<ArchitectureTrait> ofLargeMoe(Architecture architecture) {
        Set<ArchitectureTrait> traits = distinctiveTraits(architecture);
        traits.add(EXPERT_LENGTH);
        if (architecture != Architecture.MIMO2 && architecture != Architecture.MUSE_SPARK) {
            traits.add(SHARED_EXPERT);
        }
        return traits;
    }

    private static Set<ArchitectureTrait> distinctiveTraits(Architecture architecture) {
        return switch (architecture) {
            case DEEPSEEK32, GLM_DSA ->
                    EnumSet.of(LEADING_DENSE, ROUTER_BIAS, LATENT_ATTENTION, INDEXER, MTP);
            case MIMO2 ->
                    EnumSet.of(
                            LEADING_DENSE,
                            ROUTER_BIAS,
                            ATTENTION_SINKS,
                            SLIDING_WINDOW,
                            WINDOW_PATTERN,
                            MTP);
            case MINIMAX_M3 -> EnumSet.of(LEADING_DENSE, ROUTER_BIAS, HEAD_NORMS, INDEXER);
            case STEP35 ->
                    EnumSet.of(
                            LEADING_DENSE,
                            ROUTER_BIAS,
                            HEAD_NORMS,
                            SLIDING_WINDOW,
                            WINDOW_PATTERN,
                            MTP);
            case GLM5_NEXT, QWEN4EXP, DEEPSEEK4, DEEPSEEK41 -> hyperConnectedTraits(architecture);
            case MUSE_SPARK ->
                    EnumSet.of(
                            ROUTER_BIAS,
                            HEAD_NORMS,
                            ATTENTION_GATE,
                            SLIDING_WINDOW,
                            LOGIT_SCALE,
                            LATENT_EXPERTS);
            case LAGUNA ->
                    EnumSet.of(
                            LEADING_DENSE, ROUTER_BIAS, HEAD_NORMS, ATTENTION_GATE, SLIDING_WINDOW);
            case MISTRAL_LARGE4 -> EnumSet.of(LEADING_DENSE, LATENT_ATTENTION, INDEXER, SHARED_KV);
            case KIMI_K3 ->
                    EnumSet.of(
                            LEADING_DENSE, ROUTER_BIAS, LATENT_ATTENTION, KDA, ATTENTION_RESIDUALS);
            default ->
                    throw new IllegalArgumentException(
                            "the traits of " + architecture + " are not defined");
        };
    }

    /** Returns the distinctive traits of an architecture with several residual streams. */
    private static Set<ArchitectureTrait> hyperConnectedTraits(Architecture architecture) {
        return switch (architecture) {
            case GLM5_NEXT ->
                    EnumSet.of(
                            LEADING_DENSE,
                            ROUTER_BIAS,
                            LATENT_ATTENTION,
                            INDEXER,
                            KDA,
                            HYPER_CONNECTIONS,
                            MTP);
            case QWEN4EXP ->
                    EnumSet.of(
                            DELTA_NET,
                            HEAD_NORMS,
                            GATED_SHARED_EXPERT,
                            INDEXER,
                            HYPER_CONNECTIONS,
                            NO_ATTENTION_NORM,
                            NO_FEED_FORWARD_NORM,
                            MTP);
            case DEEPSEEK4, DEEPSEEK41 ->
                    EnumSet.of(
                            ROUTER_BIAS,
                            SLIDING_WINDOW,
                            COMPRESSED_ATTENTION,
                            INDEXER,
                            HYPER_CONNECTIONS);
            default -> throw new IllegalArgumentException(architecture.id());
        };
    }
}
