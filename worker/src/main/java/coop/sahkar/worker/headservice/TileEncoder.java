package coop.sahkar.worker.headservice;

import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.v1.ImagePixels;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.ref.WeakReference;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Encodes the tiles of one prompt on the worker's encoder thread. It keeps the compressed pixels in
 * native memory for the whole generation, because a repair may need them again and a worker's heap
 * is small.
 */
final class TileEncoder implements PromptImages.Source {
    private final ImageEncoder encoder;
    private final Executor thread;
    private final Arena arena = Arena.ofShared();
    private final Map<String, ImagePixels> images = new HashMap<>();

    /**
     * The image of the previous tile, which the next tile usually shares. Confined to the encoder
     * thread.
     */
    private WeakReference<@Nullable RgbImage> previous = new WeakReference<>(null);

    private String previousDigest = "";

    /**
     * Copies the images.
     *
     * @param pixels the images by their digests
     * @param thread runs one task at a time, in order
     */
    TileEncoder(Map<String, ImagePixels> pixels, ImageEncoder encoder, Executor thread) {
        this.encoder = encoder;
        this.thread = thread;
        pixels.forEach((digest, image) -> {
            ByteBuffer copy = arena.allocate(image.getData().size()).asByteBuffer();
            image.getData().copyTo(copy);
            images.put(
                    digest,
                    image.toBuilder()
                            .setData(UnsafeByteOperations.unsafeWrap(copy.flip()))
                            .build());
        });
    }

    @Override
    public CompletableFuture<PromptImages.Rows> encode(PromptImages.Tile tile) {
        CompletableFuture<PromptImages.Rows> result = new CompletableFuture<>();
        thread.execute(() -> {
            if (!result.isCancelled()) {
                encode(tile, result);
            }
        });
        return result;
    }

    @SuppressWarnings("MustBeClosedChecker") // the result owns the arena
    private void encode(PromptImages.Tile tile, CompletableFuture<PromptImages.Rows> result) {
        Arena rows = Arena.ofShared();
        boolean delivered = false;
        try {
            MemorySegment floats = encoder.encode(decompress(tile.digest()), tile.index(), rows);
            delivered = result.complete(new PromptImages.Rows(floats, rows::close));
        } catch (StageException | RuntimeException | OutOfMemoryError e) {
            result.completeExceptionally(
                    new StageException("An image could not be encoded: " + e.getMessage(), e));
        } finally {
            if (!delivered) {
                rows.close();
            }
        }
    }

    private RgbImage decompress(String digest) {
        RgbImage image = digest.equals(previousDigest) ? previous.get() : null;
        if (image == null) {
            image = RgbImage.fromWire(Objects.requireNonNull(images.get(digest)));
            previous = new WeakReference<>(image);
            previousDigest = digest;
        }
        return image;
    }

    @Override
    public void close() {
        thread.execute(arena::close);
    }
}
