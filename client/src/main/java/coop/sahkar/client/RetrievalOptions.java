package coop.sahkar.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Options for embedding and reranking.
 *
 * @param truncate whether to truncate a text that exceeds the model's context, instead of failing
 * @param dimensions how many leading dimensions an embedding keeps; 0 for all
 * @param servedBy the names of the accounts whose workers may serve the request; empty for all that
 *     the API key allows
 * @param timeout the time limit for all texts together; empty for none, since loading a model can
 *     take long
 */
public record RetrievalOptions(
        boolean truncate, int dimensions, List<String> servedBy, Optional<Duration> timeout) {
    /** Whole texts and whole vectors, without a time limit. */
    public static final RetrievalOptions DEFAULT =
            new RetrievalOptions(false, 0, List.of(), Optional.empty());

    public RetrievalOptions {
        servedBy = List.copyOf(servedBy);
        if (dimensions < 0) {
            throw new IllegalArgumentException(
                    "dimensions must not be negative, it is " + dimensions);
        }
    }

    /** Returns a copy that truncates long texts. */
    public RetrievalOptions truncating() {
        return new RetrievalOptions(true, dimensions, servedBy, timeout);
    }

    /** Returns a copy that shortens embeddings. */
    public RetrievalOptions withDimensions(int count) {
        return new RetrievalOptions(truncate, count, servedBy, timeout);
    }

    /** Returns a copy that is restricted to the workers of these accounts. */
    public RetrievalOptions withServedBy(String first, String... others) {
        return new RetrievalOptions(
                truncate,
                dimensions,
                Stream.concat(Stream.of(first), Stream.of(others)).toList(),
                timeout);
    }

    /** Returns a copy with a time limit. */
    public RetrievalOptions withTimeout(Duration limit) {
        return new RetrievalOptions(truncate, dimensions, servedBy, Optional.of(limit));
    }
}
