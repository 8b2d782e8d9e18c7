package coop.sahkar.worker.gguf;

import java.util.List;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;

/**
 * What a hybrid model keeps beside its KV: most of its blocks have no attention, but a state of one
 * size, however many positions it has seen.
 */
final class RecurrentState {
    private static final int F32_BYTES = 4;

    /** Every so manyeth block has attention where the model does not say which. */
    private static final int USUAL_INTERVAL = 4;

    private final Metadata metadata;
    private final String prefix;

    /**
     * @param prefix of the keys of the model's architecture
     */
    RecurrentState(Metadata metadata, String prefix) {
        this.metadata = metadata;
        this.prefix = prefix;
    }

    /** Bytes that it takes in one block for one sequence; 0 if the model keeps none. */
    long bytesPerBlock() {
        long window = number("shortconv.l_cache");
        if (window > 0) {
            return (window - 1) * number("embedding_length") * F32_BYTES;
        }
        long inner = number("ssm.inner_size");
        long length = number("ssm.state_size");
        long mixed = inner + 2 * number("ssm.group_count") * length;
        return ((number("ssm.conv_kernel") - 1) * mixed + length * inner) * F32_BYTES;
    }

    /**
     * The finest cut in which each part has a block with attention and one with a state. Of a part
     * without llama.cpp would leave an input that nothing uses without memory, and end the process.
     *
     * @param all blocks that the metadata speaks of
     * @param blocks those that are served
     */
    int grain(int all, int blocks) {
        IntPredicate attention = attention(all);
        IntPredicate state = attention.negate().and(feedForwardOnly(all).negate());
        return IntStream.rangeClosed(1, blocks)
                .filter(grain -> mixed(attention, state, grain, blocks))
                .findFirst()
                .orElse(blocks);
    }

    private static boolean mixed(
            IntPredicate attention, IntPredicate state, int grain, int blocks) {
        return IntStream.range(0, blocks / grain)
                .allMatch(part -> {
                    int first = part * grain;
                    int end = part == blocks / grain - 1 ? blocks : first + grain;
                    return IntStream.range(first, end).anyMatch(attention)
                            && IntStream.range(first, end).anyMatch(state);
                });
    }

    /** Which blocks have attention. */
    private IntPredicate attention(int all) {
        String states = prefix + "attention.recurrent_layers";
        if (metadata.sequenceLength(states) == all) {
            List<MetadataValue> items = metadata.sequence(states).orElseThrow().items();
            return block -> isZero(items.get(block));
        }
        String keys = prefix + "attention.head_count_kv";
        if (metadata.sequenceLength(keys) == all) {
            List<MetadataValue> items = metadata.sequence(keys).orElseThrow().items();
            return block -> !isZero(items.get(block));
        }
        long said = number("full_attention_interval");
        long interval = said > 0 ? said : USUAL_INTERVAL;
        return block -> (block + 1) % interval == 0;
    }

    /** Which blocks are no more than a feed-forward part, where some are. */
    private IntPredicate feedForwardOnly(int all) {
        List<Long> lengths = metadata.wholes(prefix + "feed_forward_length", all).orElse(List.of());
        return block -> lengths.contains(0L) && lengths.get(block) > 0;
    }

    private static boolean isZero(MetadataValue value) {
        return value.equals(new MetadataValue.BoolValue(false))
                || (value instanceof MetadataValue.IntValue whole && whole.value() == 0);
    }

    private long number(String key) {
        return metadata.whole(prefix + key).orElse(0);
    }
}
