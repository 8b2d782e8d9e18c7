package coop.sahkar.worker.stage;

/**
 * The place of a tile in a sequence.
 *
 * @param first the position of its first row
 */
public record ImageSpan(int first, ImageTile tile) {
    /** One past the position of its last row. */
    public int end() {
        return first + tile.rows();
    }
}
