package coop.sahkar.proto;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.ImagePixels;
import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.util.zip.DataFormatException;
import java.util.zip.Deflater;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.Inflater;

/**
 * A decoded image, and its lossless encoding between a coordinator and a head.
 *
 * @param rgb three bytes per pixel, in row order; must not be modified
 */
@Internal
@SuppressWarnings("ArrayRecordComponent")
public record RgbImage(int width, int height, byte[] rgb) {
    private static final int CHANNELS = 3;

    public RgbImage {
        if (rgb.length != byteCount(width, height)) {
            throw new IllegalArgumentException(
                    "%s bytes are not %s × %s pixels".formatted(rgb.length, width, height));
        }
    }

    private static int byteCount(int width, int height) {
        if (width < 1 || height < 1 || (long) width * height > Limits.MAX_DECODED_IMAGE_PIXELS) {
            throw new IllegalArgumentException(
                    "an image must have 1 to %s pixels, not %s × %s"
                            .formatted(Limits.MAX_DECODED_IMAGE_PIXELS, width, height));
        }
        return width * height * CHANNELS;
    }

    /**
     * Returns a black image.
     *
     * @throws IllegalArgumentException if it would be empty or too large
     */
    public static RgbImage blank(int width, int height) {
        return new RgbImage(width, height, new byte[byteCount(width, height)]);
    }

    /**
     * Decompresses an image.
     *
     * @throws IllegalArgumentException if the data is damaged or does not match the dimensions
     */
    public static RgbImage fromWire(ImagePixels pixels) {
        byte[] rgb = new byte[byteCount(pixels.getWidth(), pixels.getHeight())];
        Inflater inflater = new Inflater();
        try {
            inflater.setInput(pixels.getData().asReadOnlyByteBuffer());
            if (inflater.inflate(rgb) != rgb.length
                    || inflater.inflate(new byte[1]) != 0
                    || !inflater.finished()) {
                throw new IllegalArgumentException("the pixels do not match the image's size");
            }
        } catch (DataFormatException e) {
            throw new IllegalArgumentException("the pixels are damaged", e);
        } finally {
            inflater.end();
        }
        for (int i = CHANNELS; i < rgb.length; i++) {
            rgb[i] += rgb[i - CHANNELS];
        }
        return new RgbImage(pixels.getWidth(), pixels.getHeight(), rgb);
    }

    /** Compresses the image. */
    public ImagePixels toWire() {
        byte[] differences = rgb.clone();
        for (int i = CHANNELS; i < rgb.length; i++) {
            differences[i] -= rgb[i - CHANNELS];
        }
        Deflater deflater = new Deflater(Deflater.BEST_SPEED);
        ByteString.Output data = ByteString.newOutput();
        try (OutputStream out = new DeflaterOutputStream(data, deflater)) {
            out.write(differences);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } finally {
            deflater.end();
        }
        return ImagePixels.newBuilder()
                .setWidth(width)
                .setHeight(height)
                .setData(data.toByteString())
                .build();
    }
}
