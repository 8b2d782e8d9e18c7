package coop.sahkar.model.gguf;

import java.util.List;

/**
 * The result of reading a tensor's data once.
 *
 * @param sha256 of the data, in hex
 */
public record TensorSummary(String sha256, ZeroRuns zeros) {
    public static List<String> digests(List<TensorSummary> summaries) {
        return summaries.stream().map(TensorSummary::sha256).toList();
    }
}
