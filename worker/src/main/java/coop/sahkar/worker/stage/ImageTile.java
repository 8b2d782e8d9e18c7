package coop.sahkar.worker.stage;

/**
 * Consecutive rows that a vision encoder makes of an image, or of one part of it.
 *
 * @param rows at least one
 * @param columns the width of the grid of rows if the model uses M-RoPE; 0 if each row has its own
 *     position
 * @param causal false if the rows attend to each other, so that one batch must hold all of them
 */
public record ImageTile(int rows, int columns, boolean causal) {
    public ImageTile {
        if (rows < 1 || columns < 0 || (columns > 0 && rows % columns != 0)) {
            throw new IllegalArgumentException(
                    "%d rows do not fill a grid of %d columns".formatted(rows, columns));
        }
    }

    /** How far the tile advances the RoPE position of the following text. */
    public int ropePositions() {
        return columns == 0 ? rows : Math.max(columns, rows / columns);
    }
}
