package coop.sahkar.worker.stage;

import coop.sahkar.proto.Limits;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The image rows of a sequence.
 *
 * <p>Everywhere else, a position is the index of a row. With M-RoPE, llama.cpp counts differently:
 * all rows of a tile share one position, and the text after it continues at the length of the
 * tile's longer side. This class converts between the two.
 *
 * @param spans ascending, and without overlap
 */
public record ImageSpans(List<ImageSpan> spans) {
    public static final ImageSpans NONE = new ImageSpans(List.of());

    public ImageSpans {
        spans = List.copyOf(spans);
        long end = 0;
        for (ImageSpan span : spans) {
            if (span.first() < end
                    || (long) span.first() + span.tile().rows() > Limits.MAX_POSITIONS) {
                throw new IllegalArgumentException(
                        "an image cannot start at position " + span.first());
            }
            end = span.end();
        }
    }

    public boolean isEmpty() {
        return spans.isEmpty();
    }

    /** Returns the first span that ends after {@code position}; null if there is none. */
    public @Nullable ImageSpan next(int position) {
        if (!spans.isEmpty() && position < spans.getLast().end()) {
            for (ImageSpan span : spans) {
                if (position < span.end()) {
                    return span;
                }
            }
        }
        return null;
    }

    /** Returns the span that holds the row at {@code position}; null for a text row. */
    public @Nullable ImageSpan at(int position) {
        ImageSpan span = next(position);
        return span != null && span.first() <= position ? span : null;
    }

    /** Returns how many rows from {@code position} on are all text, or all of one tile. */
    public int rowsToBoundary(int position) {
        ImageSpan span = next(position);
        if (span == null) {
            return Integer.MAX_VALUE;
        }
        return (position < span.first() ? span.first() : span.end()) - position;
    }

    /**
     * Returns the longest prefix within {@code length} that a KV cache can be cut to. Rows that
     * share a position, or attend to each other, can only be removed together.
     */
    public int separablePrefix(int length) {
        ImageSpan span = at(length);
        return span == null || (span.tile().causal() && span.tile().columns() == 0)
                ? length
                : span.first();
    }

    /** Returns llama.cpp's position of the row at {@code position}. */
    public int ropePosition(int position) {
        int rope = position;
        for (ImageSpan span : spans) {
            if (span.end() <= position) {
                rope -= span.tile().rows() - span.tile().ropePositions();
            } else if (span.first() <= position && span.tile().columns() > 0) {
                rope -= position - span.first();
            }
        }
        return rope;
    }

    /** Returns one past llama.cpp's position of the last of {@code length} rows. */
    public int ropeEnd(int length) {
        return length == 0 ? 0 : ropePosition(length - 1) + 1;
    }

    /** Returns the spans that have a row among the first {@code length}. */
    public ImageSpans within(int length) {
        return spans.isEmpty() || spans.getLast().first() < length
                ? this
                : new ImageSpans(spans.stream().filter(span -> span.first() < length).toList());
    }

    /** Appends a span, unless it is the last one already. */
    public ImageSpans append(ImageSpan span) {
        return !spans.isEmpty() && spans.getLast().equals(span)
                ? this
                : new ImageSpans(Stream.concat(spans.stream(), Stream.of(span)).toList());
    }
}
