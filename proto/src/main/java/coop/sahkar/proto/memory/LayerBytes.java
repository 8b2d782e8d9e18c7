package coop.sahkar.proto.memory;

import coop.sahkar.proto.Span;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/** An immutable list of sizes, one per layer, that sums any span in constant time. */
public final class LayerBytes {
    private final List<Long> bytes;
    private final long[] prefixSums;
    private final long max;

    public LayerBytes(List<Long> bytes) {
        this.bytes = List.copyOf(bytes);
        prefixSums = new long[bytes.size() + 1];
        for (int layer = 0; layer < bytes.size(); layer++) {
            prefixSums[layer + 1] = prefixSums[layer] + bytes.get(layer);
        }
        max = bytes.isEmpty() ? 0 : Collections.max(bytes);
    }

    /** The same size for each of {@code layers} layers. */
    public static LayerBytes uniform(int layers, long bytes) {
        return new LayerBytes(Collections.nCopies(layers, bytes));
    }

    /** Divides a total among the layers as evenly as whole bytes allow. */
    public static LayerBytes spread(int layers, long totalBytes) {
        return new LayerBytes(
                IntStream.range(0, layers)
                        .mapToObj(layer -> (totalBytes + layer) / layers)
                        .toList());
    }

    public long sum(Span span) {
        return prefixSums[span.end()] - prefixSums[span.first()];
    }

    public long max() {
        return max;
    }

    public long get(int layer) {
        return bytes.get(layer);
    }

    public int size() {
        return bytes.size();
    }

    public List<Long> toList() {
        return bytes;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof LayerBytes layers && bytes.equals(layers.bytes);
    }

    @Override
    public int hashCode() {
        return bytes.hashCode();
    }

    @Override
    public String toString() {
        return bytes.toString();
    }
}
