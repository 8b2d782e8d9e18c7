package coop.sahkar.proto.memory;

import coop.sahkar.proto.Span;
import java.util.List;

/**
 * The layers that attend only to a sliding window. Their KV cache holds a window for each session,
 * and not the whole context.
 *
 * @param positions the size of the window; 0 if every layer keeps all positions
 * @param bytesPerPosition for each layer, its F16 KV bytes per position if it has a window, else 0
 */
public record WindowProfile(int positions, LayerBytes bytesPerPosition) {
    public static final WindowProfile NONE = new WindowProfile(0, new LayerBytes(List.of()));

    /** A session can always be rolled back this far, which exceeds the depth of a draft tree. */
    public static final int ROLLBACK_POSITIONS = 96;

    /** With all sessions in use, each grows by this much before its old positions are freed. */
    private static final int GROWTH_POSITIONS = 64;

    /** Below llama.cpp's limit of 256 sequences. */
    private static final int MAX_WINDOWS = 255;

    private static final int CELL_PADDING = 256;

    long sum(Span span) {
        return positions == 0 ? 0 : bytesPerPosition.sum(span);
    }

    /** Returns the {@code n_seq_max} to ask for, since llama.cpp allocates a window for each. */
    public static int windows(int window, int sessions) {
        long cells = sessions * ((long) window + ROLLBACK_POSITIONS + GROWTH_POSITIONS);
        return (int) ((cells + window - 1) / window);
    }

    /**
     * Returns the cells in the KV cache of a layer with this window: {@code kvCells} if keeping
     * only windows would save nothing.
     *
     * @param rows the most rows per batch
     */
    public static int cells(int window, int sessions, int rows, int kvCells) {
        if (window == 0 || windows(window, sessions) > MAX_WINDOWS) {
            return kvCells;
        }
        long cells = (long) window * windows(window, sessions) + rows;
        return (int) Math.min(kvCells, (cells + CELL_PADDING - 1) / CELL_PADDING * CELL_PADDING);
    }
}
