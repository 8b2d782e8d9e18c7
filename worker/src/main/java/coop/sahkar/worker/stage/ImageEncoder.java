package coop.sahkar.worker.stage;

import coop.sahkar.proto.RgbImage;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;

/**
 * A model's vision encoder and projector, which turn images into input rows of the head.
 * Thread-safe: {@link #tokenize} is quick and does not wait for a running {@link #encode}.
 */
public interface ImageEncoder {
    /** A part of the prompt that stands for an image. */
    sealed interface Part {}

    /** Tokens that the model expects before, between or after the tiles. */
    record Text(List<Integer> tokens) implements Part {}

    /** Rows that {@link #encode} computes. */
    record Rows(ImageTile tile) implements Part {}

    /**
     * Returns the parts that stand for an image in a prompt, in order. They depend only on its
     * size.
     */
    List<Part> tokenize(RgbImage image) throws StageException;

    /**
     * Computes the rows of one tile, which can take many seconds.
     *
     * @param tile the tile's index among the {@link Rows} that {@link #tokenize} returns
     * @param arena allocates the result, which can exceed a worker's heap
     * @return the F32 rows in order, each as wide as the model's input
     */
    MemorySegment encode(RgbImage image, int tile, Arena arena) throws StageException;
}
