package coop.sahkar.coordinator.gateway.image;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RgbImage;
import java.awt.image.BufferedImage;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import javax.imageio.ImageIO;
import javax.imageio.ImageReadParam;
import javax.imageio.ImageReader;
import javax.imageio.stream.ImageInputStream;
import javax.imageio.stream.MemoryCacheImageInputStream;

/**
 * Decodes one file with ImageIO, whose WebP and CMYK support comes from TwelveMonkeys. The result
 * depends only on the file, because a resumed request is decoded again by another coordinator. Of
 * an animation, the first frame is used.
 */
final class ImageDecoder {
    /** The JPEG decoder only warns of missing data, and leaves the rest of the image grey. */
    private static final Pattern DATA_LOSS =
            Pattern.compile("(?i)truncated|premature end|bad huffman|instead of RST");

    static {
        // Otherwise macOS shows the coordinator in the Dock.
        System.getProperties().putIfAbsent("java.awt.headless", "true");
    }

    private interface ReaderTask<T> {
        T run(ImageReader reader, ImageContainer container)
                throws IOException, UnreadableImageException;
    }

    private ImageDecoder() {}

    /** Checks a file's headers against the limits, and returns its number of pixels. */
    static int countPixels(ByteString file) throws UnreadableImageException {
        return withReader(file, (reader, _) -> reader.getWidth(0) * reader.getHeight(0));
    }

    /** Returns the upright image on a white background, scaled down if it is too large. */
    static RgbImage decode(ByteString file, boolean lowDetail) throws UnreadableImageException {
        return withReader(
                file,
                (reader, container) -> {
                    int width = reader.getWidth(0);
                    int height = reader.getHeight(0);
                    double scale = scale(width, height, lowDetail);
                    BufferedImage image = read(reader);
                    RgbImage scaled =
                            Pixels.scaleDown(
                                    image,
                                    scaledSide(width, scale, image.getWidth()),
                                    scaledSide(height, scale, image.getHeight()));
                    return Pixels.upright(scaled, container.orientation());
                });
    }

    private static double scale(int width, int height, boolean lowDetail) {
        if (lowDetail) {
            return (double) GatewayLimits.LOW_DETAIL_SIDE / Math.max(width, height);
        }
        return width * height <= Limits.MAX_DECODED_IMAGE_PIXELS
                ? 1
                : Math.sqrt((double) GatewayLimits.SCALED_IMAGE_PIXELS / (width * height));
    }

    /** Rounds down, except for the rounding error of a product that should be whole. */
    private static int scaledSide(int side, double scale, int max) {
        return Math.clamp((long) (side * scale + 1e-9), 1, max);
    }

    /** Skips rows and columns of an image whose raster would be too large. */
    private static BufferedImage read(ImageReader reader)
            throws IOException, UnreadableImageException {
        int pixelBits = reader.getImageTypes(0).next().getColorModel().getPixelSize();
        long bytes = (long) reader.getWidth(0) * reader.getHeight(0) * Math.ceilDiv(pixelBits, 8);
        int step = (int) Math.ceil(Math.sqrt((double) bytes / GatewayLimits.MAX_RASTER_BYTES));
        ImageReadParam parameters = reader.getDefaultReadParam();
        parameters.setSourceSubsampling(step, step, 0, 0);
        AtomicBoolean dataLost = new AtomicBoolean();
        reader.addIIOReadWarningListener(
                (_, warning) -> dataLost.compareAndSet(false, DATA_LOSS.matcher(warning).find()));
        BufferedImage image = reader.read(0, parameters);
        if (dataLost.get()) {
            throw UnreadableImageException.damaged();
        }
        return image;
    }

    private static <T> T withReader(ByteString file, ReaderTask<T> task)
            throws UnreadableImageException {
        ImageContainer container = ImageContainer.read(file.asReadOnlyByteBuffer());
        ImageReader reader = ImageIO.getImageReadersByFormatName(container.format()).next();
        try (ImageInputStream input = new MemoryCacheImageInputStream(file.newInput())) {
            // Metadata is ignored: compressed text in a PNG can have any size.
            reader.setInput(input, false, true);
            ImageContainer.checkSize(
                    reader.getWidth(0), reader.getHeight(0), container.maxPixels());
            return task.run(reader, container);
        } catch (IOException | RuntimeException _) {
            // Decoders trust some lengths and indexes in a file.
            throw UnreadableImageException.damaged();
        } catch (OutOfMemoryError _) {
            throw new UnreadableImageException(
                    "needs more memory than the coordinator has; save it again, or scale it down.");
        } finally {
            reader.dispose();
        }
    }
}
