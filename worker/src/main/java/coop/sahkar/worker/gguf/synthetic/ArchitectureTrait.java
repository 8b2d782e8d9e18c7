package coop.sahkar.worker.gguf.synthetic;

import coop.sahkar.worker.gguf.Architecture;
import java.util.EnumSet;
import java.util.Set;

/** In what the blocks of an architecture differ from those of a llama. */
enum ArchitectureTrait {
    /** Norms have a bias, and are those of the mean and not of the root. */
    BIASED_NORMS,
    /** The norms are of the mean, without a bias. */
    MEAN_NORMS,
    /** Attention has no norm before it. */
    NO_ATTENTION_NORM,
    /** The feed-forward part has no norm before it. */
    NO_FEED_FORWARD_NORM,
    /** The norm before the feed-forward part is called after the attention. */
    NORM_BETWEEN,
    /** Norms stand behind both parts. */
    POST_NORMS,
    /** Queries and keys of each head have a norm. */
    HEAD_NORMS,
    /** Queries and keys have a norm over all heads. */
    WHOLE_NORMS,
    /** Queries, keys and values have a bias. */
    PROJECTION_BIAS,
    /** What attention gives has a bias. */
    OUTPUT_BIAS,
    /** The feed-forward part has a bias. */
    FEED_FORWARD_BIAS,
    /** Queries, keys and values are one matrix. */
    FUSED_ATTENTION,
    /** Gate and what it opens are one matrix. */
    FUSED_GATE,
    /** Keys and values are made of one small state, and queries of another. */
    LATENT,
    /** Positions have an embedding, which is added to that of the token. */
    POSITIONS,
    /** Positions have several directions, and pictures go into several blocks. */
    PICTURES,
    /** Some blocks attend to a window, with heads of half the length. */
    HALF_HEADS,
    /** The feed-forward part has no gate. */
    UNGATED,
    /** Heads can attend to nothing. */
    SINKS,
    /** Longer texts turn positions by other factors. */
    LONG_ROPE,
    /** Some blocks attend to a window. */
    WINDOW,
    /** Most blocks have no attention, but a gated delta net with a running state. */
    DELTA_NET,
    /** The same with a short convolution. */
    SHORT_CONVOLUTION,
    /** The same with a Mamba 2. */
    MAMBA,
    /** Blocks have either attention, a state or a feed-forward part. */
    SINGLE,
    /** It has experts only. */
    EXPERTS_ONLY,
    /** Its first blocks have none. */
    DENSE_LEAD,
    /** One more block is there only to predict. */
    PREDICTING,
    /** Experts have a length of their own. */
    EXPERT_LENGTH,
    /** Experts have biases. */
    EXPERT_BIAS,
    /** What chooses experts is corrected. */
    CORRECTED_CHOICE,
    /** One expert sees every token. */
    SHARED_EXPERT,
    /** That one has a gate. */
    GATED_SHARED_EXPERT,
    /** Blocks pass on four hidden states, of which one goes through attention. */
    FOUR_STATES,
    /** Logits are scaled by a key that must be there. */
    LOGIT_SCALE,
    /** Embeddings and what blocks add are scaled. */
    SCALED,
    /** The embedding is always the output matrix. */
    ALWAYS_TIED;

    /** Those of an architecture. */
    static Set<ArchitectureTrait> of(Architecture architecture) {
        return switch (architecture) {
            case LLAMA, MISTRAL3, SMOLLM3, ERNIE4_5 -> EnumSet.noneOf(ArchitectureTrait.class);
            case QWEN2 -> EnumSet.of(PROJECTION_BIAS);
            case QWEN3, HUNYUAN_DENSE -> EnumSet.of(HEAD_NORMS);
            case QWEN3VL -> EnumSet.of(HEAD_NORMS, PICTURES);
            case PHI3 -> EnumSet.of(FUSED_ATTENTION, FUSED_GATE, UNGATED, WINDOW, LONG_ROPE);
            case GEMMA -> EnumSet.of(ALWAYS_TIED);
            case GEMMA2 -> EnumSet.of(POST_NORMS, WINDOW, ALWAYS_TIED);
            case GEMMA3 -> EnumSet.of(HEAD_NORMS, POST_NORMS, WINDOW);
            case WHOLE -> EnumSet.of(HEAD_NORMS, POST_NORMS, WINDOW, FOUR_STATES, ALWAYS_TIED);
            case GEMMA4 -> EnumSet.of(HEAD_NORMS, POST_NORMS, WINDOW, HALF_HEADS, ALWAYS_TIED);
            case OLMO2 ->
                    EnumSet.of(NO_ATTENTION_NORM, NO_FEED_FORWARD_NORM, WHOLE_NORMS, POST_NORMS);
            case EXAONE4 ->
                    EnumSet.of(NO_ATTENTION_NORM, NO_FEED_FORWARD_NORM, HEAD_NORMS, POST_NORMS);
            case STABLELM -> EnumSet.of(BIASED_NORMS);
            case STARCODER2 ->
                    EnumSet.of(
                            BIASED_NORMS, PROJECTION_BIAS, OUTPUT_BIAS, FEED_FORWARD_BIAS, UNGATED);
            case GPT2 -> {
                Set<ArchitectureTrait> traits = of(Architecture.STARCODER2);
                traits.addAll(EnumSet.of(FUSED_ATTENTION, POSITIONS));
                yield traits;
            }
            case SEED_OSS -> EnumSet.of(PROJECTION_BIAS, NORM_BETWEEN);
            case GLM4 -> EnumSet.of(POST_NORMS, FUSED_GATE, UNGATED, PROJECTION_BIAS);
            case COMMAND_R ->
                    EnumSet.of(MEAN_NORMS, NO_FEED_FORWARD_NORM, LOGIT_SCALE, ALWAYS_TIED);
            case COHERE2 ->
                    EnumSet.of(MEAN_NORMS, NO_FEED_FORWARD_NORM, LOGIT_SCALE, WINDOW, ALWAYS_TIED);
            case GRANITE -> EnumSet.of(LOGIT_SCALE, SCALED);
            case LFM2 -> EnumSet.of(SHORT_CONVOLUTION, HEAD_NORMS);
            case GRANITEHYBRID -> EnumSet.of(MAMBA, LOGIT_SCALE, SCALED);
            case NEMOTRON_H -> EnumSet.of(MAMBA, SINGLE, UNGATED, NO_FEED_FORWARD_NORM, MEAN_NORMS);
            case QWEN35 -> EnumSet.of(DELTA_NET, HEAD_NORMS, NORM_BETWEEN);
            default -> {
                Set<ArchitectureTrait> traits = ofExperts(architecture);
                traits.add(EXPERTS_ONLY);
                yield traits;
            }
        };
    }

    /** Those of an architecture whose blocks have experts. */
    private static Set<ArchitectureTrait> ofExperts(Architecture architecture) {
        return switch (architecture) {
            case QWEN2MOE ->
                    EnumSet.of(PROJECTION_BIAS, EXPERT_LENGTH, SHARED_EXPERT, GATED_SHARED_EXPERT);
            case QWEN3MOE -> EnumSet.of(HEAD_NORMS, EXPERT_LENGTH);
            case QWEN3VLMOE -> EnumSet.of(HEAD_NORMS, EXPERT_LENGTH, PICTURES);
            case HUNYUAN_MOE -> EnumSet.of(HEAD_NORMS, SHARED_EXPERT);
            case GPT_OSS -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(NORM_BETWEEN, PROJECTION_BIAS, OUTPUT_BIAS, SINKS);
                traits.addAll(EnumSet.of(WINDOW, EXPERT_LENGTH, EXPERT_BIAS));
                yield traits;
            }
            case QWEN35MOE, QWEN3NEXT -> {
                Set<ArchitectureTrait> traits = EnumSet.of(DELTA_NET, HEAD_NORMS, NORM_BETWEEN);
                traits.addAll(EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, GATED_SHARED_EXPERT));
                yield traits;
            }
            case LFM2MOE -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(SHORT_CONVOLUTION, HEAD_NORMS, EXPERT_LENGTH);
                traits.addAll(EnumSet.of(CORRECTED_CHOICE, DENSE_LEAD));
                yield traits;
            }
            case NEMOTRON_H_MOE -> {
                Set<ArchitectureTrait> traits = of(Architecture.NEMOTRON_H);
                traits.addAll(EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, CORRECTED_CHOICE));
                yield traits;
            }
            case MINIMAX_M2 -> EnumSet.of(WHOLE_NORMS, CORRECTED_CHOICE);
            case LLAMA4 -> EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT);
            case GRANITEMOE -> EnumSet.of(LOGIT_SCALE, SCALED);
            case ERNIE4_5_MOE -> EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, DENSE_LEAD);
            case DEEPSEEK2 -> EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, DENSE_LEAD, LATENT);
            case BAILINGMOE2 -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, DENSE_LEAD);
                traits.addAll(EnumSet.of(HEAD_NORMS, CORRECTED_CHOICE, FUSED_ATTENTION));
                yield traits;
            }
            case GLM4MOE -> {
                Set<ArchitectureTrait> traits =
                        EnumSet.of(EXPERT_LENGTH, SHARED_EXPERT, DENSE_LEAD);
                traits.addAll(EnumSet.of(HEAD_NORMS, CORRECTED_CHOICE, PROJECTION_BIAS));
                traits.addAll(EnumSet.of(NORM_BETWEEN, PREDICTING));
                yield traits;
            }
            default -> throw new IllegalArgumentException("what " + architecture + " has is open");
        };
    }
}
