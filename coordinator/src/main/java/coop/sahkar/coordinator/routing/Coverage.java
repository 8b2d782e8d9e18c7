package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;

/** Finds the layers of a model that are not served. Pure. */
public final class Coverage {
    private Coverage() {}

    /**
     * Returns the layer ranges that are in none of the {@code served} spans, in ascending order.
     */
    public static List<Span> missing(int blockCount, List<Span> served) {
        boolean[] covered = new boolean[blockCount];
        for (Span span : served) {
            for (int block = span.first(); block < Math.min(blockCount, span.end()); block++) {
                covered[block] = true;
            }
        }
        List<Span> missing = new ArrayList<>();
        int first = 0;
        while (first < blockCount) {
            int end = first;
            while (end < blockCount && !covered[end]) {
                end++;
            }
            if (end > first) {
                missing.add(new Span(first, end));
            }
            first = end + 1;
        }
        return missing;
    }

    /** Formats spans for messages, such as {@code layers 0 to 3 and layer 5}. */
    public static String describe(List<Span> spans) {
        List<String> parts = new ArrayList<>();
        for (Span span : spans) {
            parts.add(
                    span.length() == 1
                            ? "layer " + span.first()
                            : "layers %d to %d".formatted(span.first(), span.end() - 1));
        }
        if (parts.size() <= 1) {
            return String.join("", parts);
        }
        return String.join(", ", parts.subList(0, parts.size() - 1)) + " and " + parts.getLast();
    }
}
