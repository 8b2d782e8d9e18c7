package coop.sahkar.worker.gguf;

import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * What a model's metadata says about its build.
 *
 * @param architecture one that is served
 * @param id what the model calls it
 * @param blockCount how many blocks it has, without those that only predict
 * @param predicting blocks behind them that guess further tokens, and are not needed
 * @param grain spans begin at multiples of so many blocks, and have at least so many; all blocks
 *     where a part would be taken for another model
 * @param width floats of one hidden state
 * @param contextLength positions it was trained for
 * @param kvBytesPerPosition of each block: bytes one position takes in an F16 KV cache
 * @param stateBytes bytes that a running state takes in each block that has one; 0 where none has
 */
record ModelShape(
        Architecture architecture,
        String id,
        int blockCount,
        int predicting,
        int grain,
        int width,
        int contextLength,
        List<Long> kvBytesPerPosition,
        long stateBytes) {
    private static final int F16_BYTES = 2;
    private static final int MAX_HEADS = 65_536;

    /** From so many blocks on it is the model that is called plus. */
    private static final int COMMAND_R_PLUS_BLOCKS = 64;

    private static final int EXAONE4_32B_BLOCKS = 64;

    /** Of one with a window every fourth block attends to everything. */
    private static final int OLMO2_TURN = 4;

    ModelShape {
        kvBytesPerPosition = List.copyOf(kvBytesPerPosition);
    }

    /**
     * @param what the file or model, as error messages should call it
     */
    static ModelShape of(Metadata metadata, String what) throws GgufException {
        return new Parser(metadata, what).shape();
    }

    /** Whether a tensor that belongs to no block has a place in it. */
    boolean mayHave(String tensor) {
        return grain == blockCount
                || TensorNames.known(tensor)
                || (tensor.equals(TensorNames.POSITIONS) && architecture == Architecture.GPT2);
    }

    // enum llama_pooling_type
    private static final long POOLING_NONE = 0;
    private static final long POOLING_LAST = 3;

    /** One reading of metadata; keeps what each refusal must name. */
    private static final class Parser {
        private final Metadata metadata;
        private final String what;
        private String prefix = "";
        private long stateBytes;

        Parser(Metadata metadata, String what) {
            this.metadata = metadata;
            this.what = what;
        }

        ModelShape shape() throws GgufException {
            String id = id();
            Architecture architecture =
                    Architecture.ofId(id)
                            .orElseThrow(() -> refuseKind(UnsupportedArchitectures.why(id)));
            prefix = id + ".";
            int all = required("block_count", Limits.MAX_BLOCKS);
            int predicting = predicting(all);
            int blocks = all - predicting;
            int width = required("embedding_length", Limits.MAX_WIDTH);
            int context = required("context_length", Integer.MAX_VALUE);
            if (blocks < architecture.grain()) {
                throw refuseKind(
                        "a %s of fewer than %d blocks cannot be computed; take a larger one"
                                .formatted(id, architecture.grain()));
            }
            refuseOtherPooling();
            stateBytes = new RecurrentState(metadata, prefix).bytesPerBlock();
            return new ModelShape(
                    architecture,
                    id,
                    blocks,
                    predicting,
                    grain(architecture, all, blocks),
                    width,
                    context,
                    kvBytes(all, width).subList(0, blocks),
                    stateBytes);
        }

        private int predicting(int all) throws GgufException {
            long count = metadata.whole(prefix + ShardMetadata.PREDICTING).orElse(0);
            if (count < 0 || count >= all) {
                throw refuse("all of its blocks are said to predict several tokens");
            }
            return (int) count;
        }

        private String id() throws GgufException {
            String type = metadata.text("general.type").orElse("");
            if (type.equals("imatrix")) {
                throw refuseKind(
                        "it has statistics for quantizing a model; take that model's own file, whose name has no imatrix in it");
            }
            Optional<String> id = metadata.text("general.architecture");
            if (id.isEmpty()) {
                throw refuseKind(
                        "it has no general.architecture, so it is not a language model; take the file of one");
            }
            if (type.equals("adapter")) {
                throw refuseKind(
                        "it is an adapter for another model; take that model, or one that it was merged into");
            }
            return id.get();
        }

        private int grain(Architecture architecture, int all, int blocks) {
            if (onlyWhole(architecture, blocks)) {
                return blocks;
            }
            return switch (architecture) {
                case OLMO2 -> says("attention.sliding_window") ? OLMO2_TURN : 1;
                case DEEPSEEK2 -> DeepseekVariants.grain(blocks);
                default ->
                        stateBytes > 0
                                ? new RecurrentState(metadata, prefix).grain(all, blocks)
                                : architecture.grain();
            };
        }

        /**
         * Whether llama.cpp would take a part of it for another model, or a part lacks something.
         */
        private boolean onlyWhole(Architecture architecture, int blocks) {
            return switch (architecture) {
                case GEMMA2, GEMMA3 ->
                        GemmaScale.isLarge(architecture.id(), blocks)
                                && !GemmaScale.mayBeMadeUp(metadata, prefix);
                // The small ones: blocks take KV of others, and embeddings of their own.
                case GEMMA4 ->
                        number("embedding_length_per_layer_input") > 0
                                || number("attention.shared_kv_layers") > 0;
                case COMMAND_R -> blocks >= COMMAND_R_PLUS_BLOCKS;
                case EXAONE4 -> blocks == EXAONE4_32B_BLOCKS;
                case PHI3 -> ShardMetadata.phi3Window(metadata, blocks).isEmpty();
                // The last block of one without a window differs from the others.
                case LLAMA4 ->
                        says("attention.sliding_window") && number("attention.sliding_window") == 0;
                case ERNIE4_5_MOE -> number("interleave_moe_layer_step") > 1;
                default -> !architecture.mayBeCut();
            };
        }

        private boolean says(String key) {
            return metadata.type(prefix + key).isPresent();
        }

        private long number(String key) {
            return metadata.whole(prefix + key).orElse(0);
        }

        /** Embeddings are the state of the last token here; a model made for another would lie. */
        private void refuseOtherPooling() throws GgufException {
            long pooling = metadata.whole(prefix + "pooling_type").orElse(POOLING_NONE);
            if (pooling != POOLING_NONE && pooling != POOLING_LAST) {
                throw refuseKind(
                        "it makes embeddings of all tokens together (%spooling_type is %d), and only"
                                        .formatted(prefix, pooling)
                                + " that of the last token can be had here; take an embedding model of"
                                + " the architecture qwen3");
            }
        }

        private List<Long> kvBytes(int blocks, int width) throws GgufException {
            List<Long> heads = perBlock("attention.head_count", blocks, List.of());
            List<Long> kvHeads = perBlock("attention.head_count_kv", blocks, heads);
            long length = width / Collections.max(heads);
            long all = bytesOfHead(length, "");
            long windowed = says("attention.key_length_swa") ? bytesOfHead(length, "_swa") : all;
            List<Boolean> windows = windows(blocks);
            List<Long> bytes = new ArrayList<>();
            for (int block = 0; block < blocks; block++) {
                bytes.add(kvHeads.get(block) * (windows.get(block) ? windowed : all));
            }
            // The room that blocks without attention do not need is for their running states.
            return stateBytes > 0 ? Collections.nCopies(blocks, Collections.max(bytes)) : bytes;
        }

        /** Of one position, key and value; where those are made of one latent state, only that. */
        private long bytesOfHead(long otherwise, String kind) throws GgufException {
            long key = metadata.whole(prefix + "attention.key_length" + kind).orElse(otherwise);
            long value = metadata.whole(prefix + "attention.value_length" + kind).orElse(otherwise);
            if (key < 0 || value < 0 || Math.max(key, value) > Limits.MAX_WIDTH) {
                throw refuse("the length of its attention's keys or values is absurd");
            }
            return (says("attention.key_length_mla") ? key : key + value) * F16_BYTES;
        }

        /** Which blocks attend to a window only, where the model says it of each. */
        private List<Boolean> windows(int blocks) {
            String key = prefix + "attention.sliding_window_pattern";
            if (metadata.sequenceLength(key) != blocks
                    || metadata.elementType(key).orElseThrow() != ValueType.BOOL) {
                return Collections.nCopies(blocks, false);
            }
            return metadata.sequence(key).orElseThrow().items().stream()
                    .map(new MetadataValue.BoolValue(true)::equals)
                    .toList();
        }

        /** The entry of each block under a key that holds one number for all or one for each. */
        private List<Long> perBlock(String key, int blocks, List<Long> otherwise)
                throws GgufException {
            OptionalLong one = metadata.whole(prefix + key);
            List<Long> values;
            if (metadata.type(prefix + key).isEmpty()) {
                values = otherwise;
            } else if (one.isPresent()) {
                values = Collections.nCopies(blocks, one.getAsLong());
            } else {
                values = metadata.wholes(prefix + key, blocks).orElse(List.of());
            }
            boolean absurd = values.stream().anyMatch(value -> value < 0 || value > MAX_HEADS);
            if (absurd || values.size() != blocks || Collections.max(values) == 0) {
                throw refuse(
                        "%s is missing, absurd or not given for each of its %d blocks"
                                .formatted(prefix + key, blocks));
            }
            return values;
        }

        private int required(String key, int most) throws GgufException {
            long value = metadata.whole(prefix + key).orElse(-1);
            if (value < 1 || value > most) {
                throw refuse("%s must be there and from 1 to %d".formatted(prefix + key, most));
            }
            return (int) value;
        }

        private GgufException refuse(String problem) {
            return refuseKind(problem + GgufException.TAKE_ANOTHER);
        }

        /** For a model that is well; the sentence says what to take instead. */
        private GgufException refuseKind(String problem) {
            return new GgufException("%s cannot be served: %s".formatted(what, problem));
        }
    }
}
