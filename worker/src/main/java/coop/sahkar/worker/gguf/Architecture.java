package coop.sahkar.worker.gguf;

import static coop.sahkar.proto.LlamaRelease.B4916;
import static coop.sahkar.proto.LlamaRelease.V0_5;

import coop.sahkar.proto.LlamaRelease;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * The architectures whose blocks can be cut apart without changing a bit of the result, and what
 * their shards must respect; and those that one worker serves whole. Each is here because a chain
 * of its shards was compared with the whole model; any other is refused by name, see {@link
 * UnsupportedArchitectures}.
 */
public enum Architecture {
    LLAMA("llama", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    QWEN2("qwen2", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    QWEN2MOE("qwen2moe", 1, B4916, Output.OWN, LayerKind.LLAMA),
    QWEN3("qwen3", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    QWEN3MOE("qwen3moe", 1, V0_5, Output.OWN, LayerKind.LLAMA),
    PHI3("phi3", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every sixth block attends to everything, the others to a window, counted from block 0. */
    GEMMA3("gemma3", 6, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    OLMO2("olmo2", 1, B4916, Output.OWN, LayerKind.POST_NORM),
    STABLELM("stablelm", 1, B4916, Output.OWN, LayerKind.LLAMA),
    STARCODER2("starcoder2", 1, B4916, Output.MAY_BE_TIED, LayerKind.LLAMA),
    MISTRAL3("mistral3", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every second block attends to a window. */
    GPT_OSS("gpt-oss", 2, V0_5, Output.OWN, LayerKind.LLAMA),
    /** Every fourth block has no positions, and attends to everything. */
    LLAMA4("llama4", 4, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every fourth block has no positions. */
    SMOLLM3("smollm3", 4, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    COMMAND_R("command-r", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    /** Every fourth block has no positions, and attends to everything. */
    COHERE2("cohere2", 4, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    EXAONE4("exaone4", 1, V0_5, Output.MAY_BE_TIED, LayerKind.POST_NORM),
    SEED_OSS("seed_oss", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    ERNIE4_5("ernie4_5", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    HUNYUAN_DENSE("hunyuan-dense", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    HUNYUAN_MOE("hunyuan-moe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    MINIMAX_M2("minimax-m2", 1, V0_5, Output.OWN, LayerKind.LLAMA),
    /** Scales what comes in, which only the first shard may do. */
    GRANITE("granite", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    GRANITEMOE("granitemoe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    GEMMA("gemma", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SCALED),
    /** Every second block attends to a window. */
    GEMMA2("gemma2", 2, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SCALED),
    /** Every sixth block attends to everything, and has heads of another length. */
    GEMMA4("gemma4", 6, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SCALED),
    /** Adds the embedding of the position to that of the token. */
    GPT2("gpt2", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.SUM),
    GLM4("glm4", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    GLM4MOE("glm4moe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    /** Sees pictures, too, which are not served: a token has the same place in all directions. */
    QWEN3VL("qwen3vl", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    QWEN3VLMOE("qwen3vlmoe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA, Entry.EMBEDDED),
    DEEPSEEK2("deepseek2", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    ERNIE4_5_MOE("ernie4_5-moe", 1, V0_5, Output.MAY_BE_TIED, LayerKind.LLAMA),
    BAILINGMOE2("bailingmoe2", 1, V0_5, Output.OWN, LayerKind.LLAMA),
    /** Every fourth block has attention, the others keep a running state. */
    QWEN35("qwen35", 4, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_INPUT),
    QWEN35MOE("qwen35moe", 4, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_INPUT),
    QWEN3NEXT("qwen3next", 4, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    /** Blocks without attention have a convolution, which keeps the last positions. */
    LFM2("lfm2", 2, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    LFM2MOE("lfm2moe", 2, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID, Entry.NAMED_TOKENS),
    GRANITEHYBRID("granitehybrid", 2, V0_5, Output.MAY_BE_TIED, LayerKind.HYBRID),
    /** Each block is only one thing: a state, attention or feed-forward. */
    NEMOTRON_H("nemotron_h", 2, V0_5, Output.MAY_BE_TIED, LayerKind.SINGLE),
    NEMOTRON_H_MOE("nemotron_h_moe", 2, V0_5, Output.MAY_BE_TIED, LayerKind.SINGLE),
    /**
     * Any of {@link UnsplittableArchitectures}; models with random weights are of the strangest.
     */
    WHOLE("gemma3n", 1, V0_5, Output.MAY_BE_TIED, LayerKind.ANY);

    static final String USUAL_EXIT = "l_out";

    /** Whether llama.cpp takes the embedding for the output matrix when there is none. */
    enum Output {
        MAY_BE_TIED,
        OWN
    }

    private final String id;
    private final int grain;
    private final LlamaRelease oldestRelease;
    private final Output output;
    private final LayerKind blocks;
    private final Entry entry;

    Architecture(
            String id, int grain, LlamaRelease oldestRelease, Output output, LayerKind blocks) {
        this(id, grain, oldestRelease, output, blocks, Entry.BATCH);
    }

    Architecture(
            String id,
            int grain,
            LlamaRelease oldestRelease,
            Output output,
            LayerKind blocks,
            Entry entry) {
        this.id = id;
        this.grain = grain;
        this.oldestRelease = oldestRelease;
        this.output = output;
        this.blocks = blocks;
        this.entry = entry;
    }

    /** Its name in {@code general.architecture}. */
    public String id() {
        return id;
    }

    /**
     * Spans begin at multiples of so many blocks and have at least so many. (A gemma3 shard without
     * a block that attends to everything would leave b4916 an attention mask that nothing uses and
     * nothing allocates, and it crashes.)
     */
    public int grain() {
        return grain;
    }

    /** Whether its models may be served in parts, and not only whole by one worker. */
    public boolean mayBeCut() {
        return this != WHOLE;
    }

    /** The first llama.cpp known here that loads it. */
    public LlamaRelease oldestRelease() {
        return oldestRelease;
    }

    /** Whether every file of it, and so every shard, must have an {@code output.weight}. */
    boolean outputRequired() {
        return output == Output.OWN;
    }

    /** The tensor that hidden states overwrite; empty if llama.cpp takes them in a batch. */
    String entryTensor() {
        return entry.tensor;
    }

    /** What llama.cpp calls the output of a block, without its number. */
    String exitTensor() {
        return blocks == LayerKind.SINGLE ? "nemotron_h_block_out" : USUAL_EXIT;
    }

    /** What every block must have: one tensor of each of these lists. */
    List<List<String>> blockTensors() {
        return blocks.tensors();
    }

    /** The supported architecture of that name. */
    public static Optional<Architecture> ofId(String id) {
        return UnsplittableArchitectures.contains(id)
                ? Optional.of(WHOLE)
                : Arrays.stream(values()).filter(one -> one.id.equals(id)).findFirst();
    }

    /**
     * Where hidden states go in. llama.cpp does nothing to those that come in a batch, or else what
     * the first block reads is overwritten, by the name that it has in the graph.
     */
    private enum Entry {
        BATCH(""),
        EMBEDDED("embd"),
        SCALED("inp_scaled"),
        SUM("inpL"),
        NAMED_INPUT("model.input_embed"),
        NAMED_TOKENS("model.embed_tokens");

        private final String tensor;

        Entry(String tensor) {
            this.tensor = tensor;
        }
    }

    /** What the blocks of an architecture are made of. */
    private enum LayerKind {
        LLAMA,
        POST_NORM,
        /** Some have attention, others keep a running state. */
        HYBRID,
        /** The same, with the feed-forward parts in blocks of their own. */
        SINGLE,
        /** Nobody looks into them. */
        ANY;

        List<List<String>> tensors() {
            return switch (this) {
                case ANY -> List.of();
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
