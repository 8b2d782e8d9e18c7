package coop.sahkar.worker.encoder;

import coop.sahkar.worker.stage.StageException;
import java.util.List;

/**
 * A loaded encoder model. It reads each text whole, and keeps no state between batches. Confined to
 * the thread that loaded it.
 */
public interface Encoder extends AutoCloseable {
    /** The most inputs in one batch. */
    int MAX_INPUTS = 64;

    EncoderTokenizer tokenizer();

    /**
     * Computes one batch of at most {@link EncoderTokenizer#maxTokens} tokens.
     *
     * @return for each input its pooled vector, or a reranker's logit
     */
    List<float[]> encode(List<EncoderTokenizer.Input> inputs) throws StageException;

    /** Frees the weights, and invalidates the tokenizer. */
    @Override
    void close();
}
