package coop.sahkar.coordinator.gateway.image;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.v1.ImagePixels;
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

    /** A head refuses a narrower image, because libmtmd may scale its short side to nothing. */
    private static final int MAX_ASPECT_RATIO = 100;

    /** The longest side with which a padded image still has few enough pixels. */
    private static final int MAX_SCALED_SIDE =
            MAX_ASPECT_RATIO
                    * (int) Math.sqrt(Limits.MAX_DECODED_IMAGE_PIXELS / (double) MAX_ASPECT_RATIO);

    /** A smaller image compresses less well, so each attempt to fit aims below its limit. */
    private static final double SHRINK_MARGIN = 0.95;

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

    /**
     * Returns the upright image on a white background, scaled down if it is too large, and padded
     * if it is too narrow.
     *
     * @param maxBytes the size of the result, for which it is scaled down further if necessary
     */
    static ImagePixels decode(ByteString file, boolean lowDetail, int maxBytes)
            throws UnreadableImageException {
        return withReader(
                file,
                (reader, container) -> {
                    Size stored = new Size(reader.getWidth(0), reader.getHeight(0));
                    BufferedImage image = read(reader);
                    for (Size size = stored.fitted(lowDetail); ; ) {
                        ImagePixels pixels = convert(image, size, container.orientation());
                        double share = (double) maxBytes / pixels.getSerializedSize();
                        if (share >= 1 || size.equals(new Size(1, 1))) {
                            return pixels;
                        }
                        size = size.scaled(SHRINK_MARGIN * Math.sqrt(share));
                    }
                });
    }

    private static ImagePixels convert(BufferedImage image, Size size, int orientation) {
        RgbImage scaled =
                Pixels.scaleDown(
                        image,
                        Math.min(size.width(), image.getWidth()),
                        Math.min(size.height(), image.getHeight()));
        RgbImage upright = Pixels.upright(scaled, orientation);
        Size padded = new Size(upright.width(), upright.height()).padded();
        return Pixels.pad(upright, padded.width(), padded.height()).toWire();
    }

    /** The dimensions of an image. */
    record Size(int width, int height) {
        /**
         * Scales down no further than the limits demand, so a larger image never has less detail.
         */
        Size fitted(boolean lowDetail) {
            double maxSide = lowDetail ? GatewayLimits.LOW_DETAIL_SIDE : MAX_SCALED_SIDE;
            double byArea = Math.sqrt(Limits.MAX_DECODED_IMAGE_PIXELS / ((double) width * height));
            return scaled(Math.min(byArea, maxSide / Math.max(width, height)));
        }

        Size padded() {
            return new Size(
                    Math.max(width, Math.ceilDiv(height, MAX_ASPECT_RATIO)),
                    Math.max(height, Math.ceilDiv(width, MAX_ASPECT_RATIO)));
        }

        private Size scaled(double scale) {
            return new Size(scaledSide(width, scale), scaledSide(height, scale));
        }
    }

    /** Rounds down, except for the rounding error of a product that should be whole. */
    private static int scaledSide(int side, double scale) {
        return Math.clamp((long) (side * scale + 1e-9), 1, side);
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
        ImageContainer container = ImageContainer.read(file);
        ImageReader reader = ImageIO.getImageReadersByFormatName(container.format()).next();
        try (ImageInputStream input =
                new MemoryCacheImageInputStream(container.data().newInput())) {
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
