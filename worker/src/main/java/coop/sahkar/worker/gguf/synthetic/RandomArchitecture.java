package coop.sahkar.worker.gguf.synthetic;

import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.Metadata;
import coop.sahkar.worker.gguf.MetadataBuilder;
import coop.sahkar.worker.gguf.MetadataValue;
import coop.sahkar.worker.gguf.TensorType;
import coop.sahkar.worker.gguf.ValueType;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Which keys and tensors a model of each architecture has. */
final class RandomArchitecture {
    private static final float NORM_DEVIATION = 0.1f;
    private static final float BIAS_DEVIATION = 0.05f;
    private static final float OUTPUT_DEVIATION = 3;
    private static final float NORM_EPSILON = 1e-5f;
    private static final float ROPE_BASE = 10_000;
    private static final int SMALLEST_WINDOW = 16;
    private static final float SCALE = 0.25f;

    /** Of a llama4: every second block has experts. */
    private static final int MOE_STEP = 2;

    /** Of those whose first blocks have no experts: how many. */
    private static final int DENSE_LEAD = 2;

    /** Of a deepseek2: a small one, which llama.cpp knows by its number of blocks. */
    private static final int LITE = 27;

    /** Of a gemma4: every sixth block attends to everything. */
    private static final int TURN = 6;

    /** Of a small gemma4, of so many blocks: every fifth; the last 20 have no keys and values. */
    private static final int SMALL_TURN = 5;

    private static final int SMALL_GEMMA4 = 35;
    private static final int WITHOUT_KEYS = 20;

    /** Of a small gemma4: floats that each token brings along for each block. */
    private static final int BESIDE = 32;

    /** The same of a gemma3n, which llama.cpp takes for granted, as it does the next two. */
    private static final int BESIDE_GEMMA3N = 256;

    private static final long STATES = 4;
    private static final long LAUREL_RANK = 64;

    /** How llama.cpp calls a choice of experts by a sigmoid. */
    private static final int SIGMOID = 2;

    private final RandomModel model;
    private final Architecture architecture;
    private final Set<ArchitectureTrait> traits;
    private final RandomRecurrentBlocks states;
    private final List<RandomTensor> tensors = new ArrayList<>();

    private RandomArchitecture(RandomModel model) {
        this.model = model;
        this.architecture = model.architecture();
        this.traits = ArchitectureTrait.of(architecture);
        this.states = new RandomRecurrentBlocks(this, model, traits);
    }

    static Metadata metadata(RandomModel model) {
        return new RandomArchitecture(model).keys();
    }

    static List<RandomTensor> tensors(RandomModel model) {
        RandomArchitecture one = new RandomArchitecture(model);
        one.all();
        return one.tensors;
    }

    private Metadata keys() {
        String prefix = architecture.id() + ".";
        MetadataBuilder keys =
                new MetadataBuilder()
                        .text("general.architecture", architecture.id())
                        .text("general.name", "random weights, seed " + model.seed())
                        .u32("general.quantization_version", 2)
                        .u32(prefix + "block_count", allBlocks())
                        .u32(prefix + "context_length", model.context())
                        .u32(prefix + "embedding_length", model.width())
                        .u32(prefix + "feed_forward_length", model.feedForward())
                        .u32(prefix + "attention.head_count", model.heads())
                        .u32(prefix + "attention.head_count_kv", model.kvHeads())
                        .u32(prefix + "attention.key_length", model.headLength())
                        .u32(prefix + "attention.value_length", model.headLength())
                        .f32(prefix + "attention.layer_norm_rms_epsilon", NORM_EPSILON)
                        .f32(prefix + "rope.freq_base", ROPE_BASE)
                        .u32(prefix + "rope.dimension_count", model.headLength())
                        .u32(prefix + "vocab_size", model.vocabulary());
        if (has(ArchitectureTrait.BIASED_NORMS) || has(ArchitectureTrait.MEAN_NORMS)) {
            keys.f32(prefix + "attention.layer_norm_epsilon", NORM_EPSILON);
        }
        if (architecture == Architecture.STABLELM) {
            keys.flag(prefix + "use_parallel_residual", false);
        }
        if (has(ArchitectureTrait.LOGIT_SCALE)) {
            keys.f32(prefix + "logit_scale", SCALE);
        }
        if (has(ArchitectureTrait.SCALED)) {
            keys.f32(prefix + "embedding_scale", 1 / SCALE)
                    .f32(prefix + "residual_scale", SCALE)
                    .f32(prefix + "attention.scale", SCALE);
        }
        if (architecture == Architecture.LLAMA4) {
            keys.u32(prefix + "interleave_moe_layer_step", MOE_STEP);
        }
        if (has(ArchitectureTrait.WINDOW)) {
            int window = Math.max(SMALLEST_WINDOW, model.context() / 32);
            keys.u32(prefix + "attention.sliding_window", window);
        }
        if (model.experts() > 0) {
            keys.u32(prefix + "expert_count", model.experts())
                    .u32(prefix + "expert_used_count", model.expertsUsed());
        }
        if (has(ArchitectureTrait.EXPERTS_ONLY)) {
            keys.u32(prefix + "expert_feed_forward_length", expertFeedForward());
        }
        if (has(ArchitectureTrait.SHARED_EXPERT)) {
            keys.u32(prefix + "expert_shared_feed_forward_length", sharedFeedForward());
        }
        if (has(ArchitectureTrait.CORRECTED_CHOICE)) {
            keys.u32(prefix + "expert_gating_func", SIGMOID);
        }
        rareKeys(keys, prefix);
        RandomVocabulary.put(keys, model.vocabulary());
        return keys.build();
    }

    private void rareKeys(MetadataBuilder keys, String prefix) {
        if (has(ArchitectureTrait.DENSE_LEAD)) {
            keys.u32(prefix + "leading_dense_block_count", DENSE_LEAD)
                    .u32(prefix + "expert_shared_count", 1)
                    .f32(prefix + "expert_weights_scale", 1)
                    .u32(prefix + "interleave_moe_layer_step", 1);
        }
        if (has(ArchitectureTrait.PREDICTING)) {
            keys.u32(prefix + "nextn_predict_layers", 1);
        }
        if (has(ArchitectureTrait.PICTURES) || has(ArchitectureTrait.DELTA_NET)) {
            List<MetadataValue> pairs = new ArrayList<>();
            for (int share : new int[] {6, 5, 5, 0}) {
                long count = (long) share * model.headLength() / 32;
                pairs.add(new MetadataValue.IntValue(ValueType.U32, count));
            }
            keys.sequence(prefix + "rope.dimension_sections", ValueType.U32, pairs);
        }
        if (has(ArchitectureTrait.PICTURES)) {
            keys.u32(prefix + "n_deepstack_layers", 3);
        }
        states.keys(keys, prefix);
        if (has(ArchitectureTrait.LONG_ROPE)) {
            keys.u32(prefix + "rope.scaling.original_context_length", SMALLEST_WINDOW);
        }
        if (has(ArchitectureTrait.LATENT)) {
            keys.u32(prefix + "attention.head_count_kv", 1)
                    .u32(prefix + "attention.q_lora_rank", latent())
                    .u32(prefix + "attention.kv_lora_rank", latent())
                    .u32(prefix + "attention.key_length", latent() + model.headLength())
                    .u32(prefix + "attention.value_length", latent())
                    .u32(prefix + "attention.key_length_mla", 2L * model.headLength())
                    .u32(prefix + "attention.value_length_mla", model.headLength());
        }
        if (has(ArchitectureTrait.FOUR_STATES)) {
            keys.u32(prefix + "embedding_length_per_layer_input", beside());
        }
        if (has(ArchitectureTrait.HALF_HEADS)) {
            int length = 2 * model.headLength();
            List<MetadataValue> windows = new ArrayList<>();
            for (int block = 0; block < model.blocks(); block++) {
                windows.add(new MetadataValue.BoolValue(headLength(block) < length));
            }
            keys.sequence(prefix + "attention.sliding_window_pattern", ValueType.BOOL, windows)
                    .u32(prefix + "embedding_length_per_layer_input", beside())
                    .u32(prefix + "attention.shared_kv_layers", smallGemma() ? WITHOUT_KEYS : 0)
                    .u32(prefix + "attention.key_length", length)
                    .u32(prefix + "attention.value_length", length)
                    .u32(prefix + "attention.key_length_swa", model.headLength())
                    .u32(prefix + "attention.value_length_swa", model.headLength())
                    .u32(prefix + "rope.dimension_count", length)
                    .u32(prefix + "rope.dimension_count_swa", model.headLength());
        }
    }

    private void all() {
        float row = keepingSize(model.width());
        matrix("token_embd.weight", model.tied() ? row : 1, model.width(), model.vocabulary());
        for (int block = 0; block < allBlocks(); block++) {
            String prefix = "blk." + block + ".";
            if (has(ArchitectureTrait.LATENT)) {
                latentAttention(prefix);
            } else if (states.feedsForwardOnly(block)) {
                norm(prefix + "attn_norm", model.width());
            } else if (states.has(block)) {
                states.tensors(prefix);
            } else {
                attention(prefix, headLength(block));
            }
            boolean dense =
                    (architecture == Architecture.LLAMA4 && block % MOE_STEP == 0)
                            || (has(ArchitectureTrait.DENSE_LEAD) && block < DENSE_LEAD);
            if (has(ArchitectureTrait.SINGLE) && !states.feedsForwardOnly(block)) {
                continue;
            }
            if (model.experts() > 0 && !dense) {
                experts(prefix);
            } else {
                feedForward(prefix);
            }
            if (beside() > 0) {
                matrix(prefix + "inp_gate.weight", model.width(), beside());
                matrix(prefix + "proj.weight", beside(), model.width());
                norm(prefix + "post_norm", model.width());
            }
            if (has(ArchitectureTrait.FOUR_STATES)) {
                fourStates(prefix);
            }
            if (block >= model.blocks()) {
                matrix(prefix + "nextn.eh_proj.weight", 2L * model.width(), model.width());
                norm(prefix + "nextn.enorm", model.width());
                norm(prefix + "nextn.hnorm", model.width());
            }
        }
        factors();
        norm(
                has(ArchitectureTrait.SHORT_CONVOLUTION) ? "token_embd_norm" : "output_norm",
                model.width());
        if (!model.tied()) {
            matrix("output.weight", OUTPUT_DEVIATION * row, model.width(), model.vocabulary());
        }
    }

    /** What belongs to positions, and to no block. */
    private void factors() {
        if (has(ArchitectureTrait.POSITIONS)) {
            matrix("position_embd.weight", 1f, model.width(), model.context());
        }
        if (has(ArchitectureTrait.LONG_ROPE)) {
            long pairs = model.headLength() / 2;
            plain("rope_factors_short.weight", 1, NORM_DEVIATION, List.of(pairs));
            plain("rope_factors_long.weight", 2, NORM_DEVIATION, List.of(pairs));
        }
        if (has(ArchitectureTrait.HALF_HEADS)) {
            plain("rope_freqs.weight", 1, NORM_DEVIATION, List.of((long) model.headLength()));
        }
        if (beside() > 0) {
            long all = (long) beside() * model.blocks();
            matrix("per_layer_token_embd.weight", 1f, all, model.vocabulary());
            matrix("per_layer_model_proj.weight", model.width(), all);
            norm("per_layer_proj_norm", beside());
        }
        if (has(ArchitectureTrait.FOUR_STATES)) {
            matrix("altup_proj.weight", model.width(), model.width(), STATES - 1);
            matrix("altup_unembd_proj.weight", model.width(), model.width(), STATES - 1);
        }
    }

    /** How a block makes the next hidden states of those before and of what it gives. */
    private void fourStates(String prefix) {
        long width = model.width();
        norm(prefix + "altup_correct_scale", width);
        norm(prefix + "altup_router_norm", width);
        plain(prefix + "altup_router.weight", 0, keepingSize(width), List.of(width, STATES));
        plain(prefix + "altup_correct_coef.weight", 0, SCALE, List.of(STATES, STATES));
        plain(prefix + "altup_predict_coef.weight", 0, SCALE, List.of(STATES, STATES * STATES));
        matrix(prefix + "laurel_l.weight", width, LAUREL_RANK);
        matrix(prefix + "laurel_r.weight", LAUREL_RANK, width);
        norm(prefix + "laurel_post_norm", width);
    }

    private int allBlocks() {
        return model.blocks() + (has(ArchitectureTrait.PREDICTING) ? 1 : 0);
    }

    private int headLength(int block) {
        int turn = smallGemma() ? SMALL_TURN : TURN;
        boolean twice = has(ArchitectureTrait.HALF_HEADS) && block % turn == turn - 1;
        return twice ? 2 * model.headLength() : model.headLength();
    }

    /** Floats that each token brings along for each block. */
    private int beside() {
        return has(ArchitectureTrait.FOUR_STATES) ? BESIDE_GEMMA3N : smallGemma() ? BESIDE : 0;
    }

    private boolean smallGemma() {
        return architecture == Architecture.GEMMA4 && model.blocks() == SMALL_GEMMA4;
    }

    /** Floats of the state that keys and values, or queries, are made of. */
    private int latent() {
        return 2 * model.headLength();
    }

    private void latentAttention(String prefix) {
        long heads = model.heads();
        long length = model.headLength();
        norm(prefix + "attn_norm", model.width());
        if (model.blocks() == LITE) {
            matrix(prefix + "attn_q.weight", model.width(), 2 * heads * length);
        } else {
            matrix(prefix + "attn_q_a.weight", model.width(), latent());
            norm(prefix + "attn_q_a_norm", latent());
            matrix(prefix + "attn_q_b.weight", latent(), 2 * heads * length);
        }
        matrix(prefix + "attn_kv_a_mqa.weight", model.width(), latent() + length);
        norm(prefix + "attn_kv_a_norm", latent());
        matrix(prefix + "attn_k_b.weight", length, latent(), heads);
        matrix(prefix + "attn_v_b.weight", latent(), length, heads);
        matrix(prefix + "attn_output.weight", heads * length, model.width());
    }

    private void attention(String prefix, int headLength) {
        int queries = model.heads() * headLength;
        int keys = model.kvHeads() * headLength;
        if (!has(ArchitectureTrait.NO_ATTENTION_NORM)) {
            norm(prefix + "attn_norm", model.width());
        }
        if (has(ArchitectureTrait.FUSED_ATTENTION)) {
            projection(prefix + "attn_qkv", queries + 2 * keys);
        } else {
            int gate = has(ArchitectureTrait.DELTA_NET) ? queries : 0;
            projection(prefix + "attn_q", queries + gate);
            projection(prefix + "attn_k", keys);
            projection(prefix + "attn_v", keys);
        }
        headNorms(prefix, headLength, queries, keys);
        matrix(prefix + "attn_output.weight", queries, model.width());
        if (has(ArchitectureTrait.OUTPUT_BIAS)) {
            bias(prefix + "attn_output.bias", model.width());
        }
        if (has(ArchitectureTrait.SINKS)) {
            plain(prefix + "attn_sinks.weight", 0, 1, List.of((long) model.heads()));
        }
        if (has(ArchitectureTrait.POST_NORMS)) {
            norm(prefix + "post_attention_norm", model.width());
        }
    }

    private void headNorms(String prefix, int headLength, int queries, int keys) {
        if (has(ArchitectureTrait.HEAD_NORMS)) {
            norm(prefix + "attn_q_norm", headLength);
            norm(prefix + "attn_k_norm", headLength);
        } else if (has(ArchitectureTrait.WHOLE_NORMS)) {
            norm(prefix + "attn_q_norm", queries);
            norm(prefix + "attn_k_norm", keys);
        }
    }

    private void projection(String name, int rows) {
        matrix(name + ".weight", model.width(), rows);
        if (has(ArchitectureTrait.PROJECTION_BIAS)) {
            bias(name + ".bias", rows);
        }
    }

    private void feedForward(String prefix) {
        int inner = model.feedForward();
        feedForwardNorm(prefix);
        if (!has(ArchitectureTrait.UNGATED)) {
            matrix(prefix + "ffn_gate.weight", model.width(), inner);
        }
        long ups = has(ArchitectureTrait.FUSED_GATE) ? 2L * inner : inner;
        matrix(prefix + "ffn_up.weight", model.width(), ups);
        matrix(prefix + "ffn_down.weight", inner, model.width());
        if (has(ArchitectureTrait.FEED_FORWARD_BIAS)) {
            bias(prefix + "ffn_up.bias", inner);
            bias(prefix + "ffn_down.bias", model.width());
        }
        if (has(ArchitectureTrait.POST_NORMS)) {
            norm(prefix + "post_ffw_norm", model.width());
        }
    }

    private void experts(String prefix) {
        long inner = expertFeedForward();
        long width = model.width();
        long count = model.experts();
        float row = keepingSize(width);
        feedForwardNorm(prefix);
        plain(prefix + "ffn_gate_inp.weight", 0, row, List.of(width, count));
        if (!has(ArchitectureTrait.UNGATED)) {
            matrix(prefix + "ffn_gate_exps.weight", width, inner, count);
        }
        matrix(prefix + "ffn_up_exps.weight", width, inner, count);
        matrix(prefix + "ffn_down_exps.weight", inner, width, count);
        if (has(ArchitectureTrait.CORRECTED_CHOICE)) {
            plain(prefix + "exp_probs_b.bias", 0, BIAS_DEVIATION, List.of(count));
        }
        if (has(ArchitectureTrait.EXPERT_BIAS)) {
            bias(prefix + "ffn_gate_inp.bias", count);
            plain(prefix + "ffn_gate_exps.bias", 0, BIAS_DEVIATION, List.of(inner, count));
            plain(prefix + "ffn_up_exps.bias", 0, BIAS_DEVIATION, List.of(inner, count));
            plain(prefix + "ffn_down_exps.bias", 0, BIAS_DEVIATION, List.of(width, count));
        }
        if (has(ArchitectureTrait.GATED_SHARED_EXPERT)) {
            plain(prefix + "ffn_gate_inp_shexp.weight", 0, row, List.of(width));
        }
        if (has(ArchitectureTrait.SHARED_EXPERT)) {
            if (!has(ArchitectureTrait.UNGATED)) {
                matrix(prefix + "ffn_gate_shexp.weight", width, sharedFeedForward());
            }
            matrix(prefix + "ffn_up_shexp.weight", width, sharedFeedForward());
            matrix(prefix + "ffn_down_shexp.weight", sharedFeedForward(), width);
        }
    }

    private void feedForwardNorm(String prefix) {
        if (has(ArchitectureTrait.NORM_BETWEEN)) {
            norm(prefix + "post_attention_norm", model.width());
        } else if (!has(ArchitectureTrait.NO_FEED_FORWARD_NORM)) {
            norm(prefix + "ffn_norm", model.width());
        }
    }

    private boolean has(ArchitectureTrait trait) {
        return traits.contains(trait);
    }

    private int expertFeedForward() {
        return has(ArchitectureTrait.EXPERT_LENGTH) ? model.feedForward() / 2 : model.feedForward();
    }

    private int sharedFeedForward() {
        boolean alike = architecture == Architecture.LLAMA4 || has(ArchitectureTrait.DENSE_LEAD);
        return alike ? expertFeedForward() : model.feedForward();
    }

    void norm(String name, long length) {
        plain(name + ".weight", 1, NORM_DEVIATION, List.of(length));
        if (has(ArchitectureTrait.BIASED_NORMS)) {
            bias(name + ".bias", length);
        }
    }

    void bias(String name, long length) {
        plain(name, 0, BIAS_DEVIATION, List.of(length));
    }

    void plain(String name, float mean, float deviation, List<Long> shape) {
        tensors.add(new RandomTensor(name, TensorType.F32, shape, mean, deviation));
    }

    /** The deviation by which rows of that length keep the size of what goes through them. */
    private static float keepingSize(long rowLength) {
        return (float) (1 / Math.sqrt((double) rowLength));
    }

    void matrix(String name, long rowLength, long... others) {
        matrix(name, keepingSize(rowLength), rowLength, others);
    }

    private void matrix(String name, float deviation, long rowLength, long... others) {
        List<Long> shape = new ArrayList<>(List.of(rowLength));
        for (long length : others) {
            shape.add(length);
        }
        tensors.add(new RandomTensor(name, fitting(rowLength), shape, 0, deviation));
    }

    private TensorType fitting(long rowLength) {
        if (model.type().fitsRows(rowLength)) {
            return model.type();
        }
        return TensorType.Q8_0.fitsRows(rowLength) ? TensorType.Q8_0 : TensorType.F16;
    }
}
