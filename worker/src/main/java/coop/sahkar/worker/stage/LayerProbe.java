package coop.sahkar.worker.stage;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Fingerprints;
import java.util.Map;
import java.util.Set;

/**
 * Computes seeded rows with loaded weights, in a small context of its own, so that no session is
 * touched. Callable from any thread; closing the weights waits for it.
 */
public interface LayerProbe {
    /**
     * The result of a probe.
     *
     * @param inputs by layer of the model, the rows that it received, as BF16
     */
    record Trace(Fingerprints fingerprints, Map<Integer, ByteString> inputs) {
        /**
         * Returns what {@link #run} needs to start at this layer; empty for the first of a shard.
         */
        public ByteString input(int layer) {
            return inputs.getOrDefault(layer, ByteString.EMPTY);
        }
    }

    /**
     * Runs a probe.
     *
     * @param input the first layer's rows; if empty, they or a head's tokens follow from the seed
     * @param inputsOf the layers whose rows to return
     * @throws StageException if llama.cpp cannot run it, or the weights are closed
     */
    Trace run(long seed, ByteString input, Set<Integer> inputsOf) throws StageException;

    boolean usesGpu();

    /** Returns a probe that ends with a batch of {@link Fingerprints#PROMPT_ROWS}. */
    default LayerProbe withPrompt() {
        return this;
    }

    /** See {@link Stage#uploadsWeights}. */
    default boolean uploadsWeights() {
        return false;
    }
}
