package coop.sahkar.worker.gguf.synthetic;

import coop.sahkar.worker.gguf.Architecture;
import coop.sahkar.worker.gguf.MetadataBuilder;
import coop.sahkar.worker.gguf.MetadataValue;
import coop.sahkar.worker.gguf.ValueType;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.IntUnaryOperator;

/** The blocks of a hybrid model that keep a running state and have no attention. */
final class RandomRecurrentBlocks {
    /** So many blocks after each other have attention once. */
    static final int TURN = 4;

    /** Positions that a convolution sees. */
    private static final int KERNEL = 4;

    private static final int SHORT_KERNEL = 3;
    private static final int GROUPS = 2;
    private static final float DEVIATION = 0.5f;

    private final RandomArchitecture architecture;
    private final RandomModel model;
    private final Set<ArchitectureTrait> traits;
    private final long width;

    /** Floats of one row of a state. */
    private final long length;

    private final long heads;

    RandomRecurrentBlocks(
            RandomArchitecture architecture, RandomModel model, Set<ArchitectureTrait> traits) {
        this.architecture = architecture;
        this.model = model;
        this.traits = traits;
        this.width = model.width();
        this.length = model.headLength();
        this.heads = traits.contains(ArchitectureTrait.MAMBA) ? 2 * width / length : 2L * GROUPS;
    }

    /** Whether models with such traits keep any. */
    static boolean in(Set<ArchitectureTrait> traits) {
        return traits.contains(ArchitectureTrait.DELTA_NET)
                || traits.contains(ArchitectureTrait.SHORT_CONVOLUTION)
                || traits.contains(ArchitectureTrait.MAMBA);
    }

    /** Whether a block keeps one. */
    boolean has(int block) {
        return in(traits) && block % TURN != TURN - 1 && !feedsForwardOnly(block);
    }

    /** Whether a block has nothing but a feed-forward part. */
    boolean feedsForwardOnly(int block) {
        return traits.contains(ArchitectureTrait.SINGLE) && block % TURN == 1;
    }

    void keys(MetadataBuilder keys, String prefix) {
        if (!in(traits)) {
            return;
        }
        if (traits.contains(ArchitectureTrait.SHORT_CONVOLUTION)) {
            keys.u32(prefix + "shortconv.l_cache", SHORT_KERNEL);
        } else {
            keys.u32(prefix + "ssm.conv_kernel", KERNEL)
                    .u32(prefix + "ssm.inner_size", heads * length)
                    .u32(prefix + "ssm.state_size", length)
                    .u32(prefix + "ssm.time_step_rank", heads)
                    .u32(prefix + "ssm.group_count", GROUPS);
        }
        if (traits.contains(ArchitectureTrait.DELTA_NET)) {
            keys.u32(prefix + "full_attention_interval", TURN);
            return;
        }
        each(
                keys,
                prefix + "attention.head_count_kv",
                block -> block % TURN == TURN - 1 ? model.kvHeads() : 0);
        if (traits.contains(ArchitectureTrait.SINGLE)) {
            each(
                    keys,
                    prefix + "feed_forward_length",
                    block -> feedsForwardOnly(block) ? model.feedForward() : 0);
        }
    }

    private void each(MetadataBuilder keys, String key, IntUnaryOperator value) {
        List<MetadataValue> values = new ArrayList<>();
        for (int block = 0; block < model.blocks(); block++) {
            values.add(new MetadataValue.IntValue(ValueType.U32, value.applyAsInt(block)));
        }
        keys.sequence(key, ValueType.U32, values);
    }

    /** What stands in such a block in place of attention. */
    void tensors(String prefix) {
        architecture.norm(prefix + "attn_norm", width);
        if (traits.contains(ArchitectureTrait.SHORT_CONVOLUTION)) {
            convolution(prefix + "shortconv.conv.weight", SHORT_KERNEL, width);
            architecture.matrix(prefix + "shortconv.in_proj.weight", width, 3 * width);
            architecture.matrix(prefix + "shortconv.out_proj.weight", width, width);
        } else if (traits.contains(ArchitectureTrait.MAMBA)) {
            mamba(prefix);
        } else {
            deltaNet(prefix);
        }
    }

    private void deltaNet(String prefix) {
        long values = heads * length;
        long mixed = 2 * GROUPS * length + values;
        architecture.matrix(prefix + "attn_qkv.weight", width, mixed);
        architecture.matrix(prefix + "attn_gate.weight", width, values);
        convolution(prefix + "ssm_conv1d.weight", KERNEL, mixed);
        architecture.bias(prefix + "ssm_dt.bias", heads);
        architecture.plain(prefix + "ssm_a", -1, DEVIATION / 2, List.of(heads));
        if (model.architecture() == Architecture.QWEN3NEXT) {
            architecture.matrix(prefix + "ssm_ba.weight", width, 2 * heads);
        } else {
            architecture.matrix(prefix + "ssm_beta.weight", width, heads);
            architecture.matrix(prefix + "ssm_alpha.weight", width, heads);
        }
        architecture.norm(prefix + "ssm_norm", length);
        architecture.matrix(prefix + "ssm_out.weight", values, width);
    }

    private void mamba(String prefix) {
        long values = heads * length;
        long mixed = values + 2 * GROUPS * length;
        architecture.matrix(prefix + "ssm_in.weight", width, values + mixed + heads);
        convolution(prefix + "ssm_conv1d.weight", KERNEL, mixed);
        architecture.bias(prefix + "ssm_conv1d.bias", mixed);
        architecture.bias(prefix + "ssm_dt.bias", heads);
        architecture.plain(prefix + "ssm_a", -1, DEVIATION / 2, List.of(1L, heads));
        architecture.plain(prefix + "ssm_d", 1, DEVIATION, List.of(1L, heads));
        List<Long> norm = List.of(values / GROUPS, (long) GROUPS);
        architecture.plain(prefix + "ssm_norm.weight", 1, DEVIATION / 2, norm);
        architecture.matrix(prefix + "ssm_out.weight", values, width);
    }

    private void convolution(String name, long positions, long channels) {
        architecture.plain(name, 0, DEVIATION, List.of(positions, channels));
    }
}
