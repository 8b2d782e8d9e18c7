package coop.sahkar.worker.head;

import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.MemorySegment;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;

/**
 * The images of one generation's prompt: where their rows are, and the rows that the head is about
 * to compute. A tile is encoded only when the head needs it, so a cached prefix is not encoded
 * again, and on another thread, so that other sessions keep decoding. Confined to the engine's
 * thread once the generation has started.
 */
public final class PromptImages implements AutoCloseable {
    /** Tiles that are encoded ahead of the one that the head needs, while the ring computes. */
    private static final int PREFETCHED_TILES = 1;

    /** The token in image rows of a prompt that has none. */
    private static final int NO_PLACEHOLDER = -1;

    /**
     * A tile, identified by its content. All image rows have the same token, so tokens alone cannot
     * tell two images apart.
     *
     * @param digest the SHA-256 of the image
     * @param index the tile's index in the image
     */
    public record Tile(ImageSpan span, String digest, int index) {}

    /**
     * A tile's F32 rows.
     *
     * @param release frees them
     */
    public record Rows(MemorySegment floats, Runnable release) {}

    /** Encodes the tiles of one prompt. */
    public interface Source {
        /**
         * Starts encoding a tile. If the caller cancels the result, the source frees its rows. A
         * failure's message is shown to the client.
         */
        CompletableFuture<Rows> encode(Tile tile);

        /** Frees the images; called once, after every encoding has ended or been cancelled. */
        default void close() {}
    }

    private final List<Tile> tiles;
    private final ImageSpans spans;
    private final int placeholder;
    private final Source source;
    private final Map<ImageSpan, CompletableFuture<Rows>> requested = new LinkedHashMap<>();
    private boolean closed;

    /**
     * Creates the images of a prompt.
     *
     * @param tiles in the order of their positions
     * @param placeholder the token in image rows
     */
    public PromptImages(List<Tile> tiles, int placeholder, Source source) {
        this.tiles = List.copyOf(tiles);
        this.spans = new ImageSpans(tiles.stream().map(Tile::span).toList());
        this.placeholder = placeholder;
        this.source = source;
    }

    /** For a prompt of text only. */
    public static PromptImages none() {
        return new PromptImages(
                List.of(),
                NO_PLACEHOLDER,
                _ -> CompletableFuture.failedFuture(new IllegalStateException()));
    }

    public List<Tile> tiles() {
        return tiles;
    }

    public ImageSpans spans() {
        return spans;
    }

    boolean isPlaceholder(int token) {
        return token == placeholder;
    }

    /**
     * Starts encoding the tiles at and after a position.
     *
     * @return true if the row at that position can be computed now
     * @throws StageException if its tile could not be encoded
     */
    boolean prepare(int position) throws StageException {
        if (spans.next(position) == null) {
            return true;
        }
        tiles.stream()
                .filter(tile -> tile.span().end() > position)
                .limit(1 + PREFETCHED_TILES)
                .forEach(tile -> requested.computeIfAbsent(tile.span(), _ -> source.encode(tile)));
        ImageSpan span = spans.at(position);
        CompletableFuture<Rows> rows = span == null ? null : requested.get(span);
        if (rows != null && rows.isCompletedExceptionally()) {
            throw new StageException(String.valueOf(rows.exceptionNow().getMessage()));
        }
        return rows == null || rows.isDone();
    }

    /** Returns {@code count} encoded rows from a position that {@link #prepare} has accepted. */
    public MemorySegment rows(ImageSpan span, int position, int count) {
        MemorySegment all = Objects.requireNonNull(requested.get(span)).resultNow().floats();
        long rowBytes = all.byteSize() / span.tile().rows();
        return all.asSlice((position - span.first()) * rowBytes, count * rowBytes);
    }

    /** Frees the tiles that end at or before a position. */
    void releaseBefore(int position) {
        requested
                .entrySet()
                .removeIf(entry -> {
                    boolean unneeded = entry.getKey().end() <= position;
                    CompletableFuture<Rows> rows = entry.getValue();
                    if (unneeded && !rows.cancel(false) && !rows.isCompletedExceptionally()) {
                        rows.resultNow().release().run();
                    }
                    return unneeded;
                });
    }

    /** Frees everything. A second call does nothing. */
    @Override
    public void close() {
        if (!closed) {
            closed = true;
            releaseBefore(Integer.MAX_VALUE);
            source.close();
        }
    }
}
