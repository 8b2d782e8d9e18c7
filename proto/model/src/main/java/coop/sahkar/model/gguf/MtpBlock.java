package coop.sahkar.model.gguf;

import coop.sahkar.proto.memory.MtpProfile;
import java.util.Collection;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A model's multi-token prediction (MTP) block: the layer after its last one, with which a tail
 * drafts. Of several such layers, only the first is used.
 */
final class MtpBlock {
    static final String PROJECTION = "nextn.eh_proj.weight";

    /** Each was compared with llama.cpp's own MTP driver. */
    private static final Set<Architecture> SUPPORTED =
            EnumSet.of(
                    Architecture.QWEN35,
                    Architecture.QWEN35MOE,
                    Architecture.QWEN3NEXT,
                    Architecture.QWEN4EXP,
                    Architecture.GLM4MOE,
                    Architecture.GLM_DSA,
                    Architecture.GLM5_NEXT,
                    Architecture.DEEPSEEK2,
                    Architecture.DEEPSEEK32,
                    Architecture.HY_V3,
                    Architecture.STEP35,
                    Architecture.MIMO2);

    private static final List<String> INPUT_TENSORS =
            List.of(PROJECTION, "nextn.enorm.weight", "nextn.hnorm.weight");

    private final Hyperparameters keys;
    private final int index;
    private final boolean tied;

    /** The names of the block's tensors, without the layer prefix. */
    private final Set<String> tensors;

    /**
     * Finds the block among a model's tensors.
     *
     * @param blockCount the model's layers, without MTP layers
     */
    MtpBlock(Hyperparameters keys, int blockCount, Collection<String> modelTensors) {
        this.keys = keys;
        this.index = blockCount;
        this.tied = !modelTensors.contains(TensorNames.OUTPUT);
        this.tensors =
                modelTensors.stream()
                        .filter(this::contains)
                        .map(TensorNames::inBlock)
                        .collect(Collectors.toUnmodifiableSet());
    }

    static MtpBlock of(GgufManifest manifest) {
        Architecture architecture = Architecture.ofId(manifest.architecture()).orElseThrow();
        return new MtpBlock(
                new Hyperparameters(architecture, manifest.metadata()),
                manifest.blockCount(),
                manifest.allTensors().stream().map(TensorEntry::name).toList());
    }

    static boolean isSupported(Architecture architecture) {
        return SUPPORTED.contains(architecture);
    }

    private boolean contains(String tensor) {
        return TensorNames.block(tensor).equals(OptionalInt.of(index));
    }

    /** True if the file has the block, in a form that llama.cpp computes. */
    boolean isUsable() {
        // The block of glm5-next has no hyper-connections, unlike its layers.
        Architecture layout =
                keys.architecture() == Architecture.GLM5_NEXT
                        ? Architecture.GLM_DSA
                        : keys.architecture();
        return isSupported(keys.architecture())
                && tensors.containsAll(INPUT_TENSORS)
                && layout.blockTensors().stream()
                        .allMatch(alternatives -> alternatives.stream().anyMatch(tensors::contains))
                && isSupportedVariant();
    }

    /** llama.cpp aborts the process for a block that does not meet these conditions. */
    private boolean isSupportedVariant() {
        boolean experts = has("ffn_gate_inp");
        boolean mla = keys.has("attention.key_length_mla") && has("attn_q_b") && has("attn_k_b");
        return switch (keys.architecture()) {
            case QWEN35MOE, QWEN3NEXT, GLM4MOE -> experts;
            case QWEN4EXP -> experts && has("nextn.hc_head_norm") && has("indexer.q_proj");
            case DEEPSEEK32, GLM_DSA, GLM5_NEXT -> experts && mla;
            case DEEPSEEK2 ->
                    experts
                            && mla
                            && has("ffn_down_shexp")
                            && !keys.has("attention.temperature_scale");
            case MIMO2 -> has("attn_qkv") && has("ffn_gate") && has("ffn_up") && has("ffn_down");
            default -> true;
        };
    }

    private boolean has(String matrix) {
        return tensors.contains(matrix + ".weight");
    }

    /** True if the block reads the token embedding, and that is not also the output matrix. */
    boolean needsEmbedding() {
        return !tied && !has("nextn.embed_tokens");
    }

    /**
     * Returns the block's memory needs.
     *
     * @param tensorBytes the size of each of the model's tensors
     */
    MtpProfile profile(Map<String, Long> tensorBytes, long kvBytesPerPosition) {
        long bytes =
                tensorBytes.entrySet().stream()
                        .filter(tensor -> contains(tensor.getKey()))
                        .mapToLong(Map.Entry::getValue)
                        .sum();
        int streams = keys.architecture() == Architecture.QWEN4EXP ? keys.residualStreams() : 1;
        return isUsable()
                ? new MtpProfile(bytes, needsEmbedding(), kvBytesPerPosition, streams)
                : MtpProfile.NONE;
    }
}
