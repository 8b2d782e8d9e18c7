package coop.sahkar.coordinator.gateway.image;

import coop.sahkar.proto.RgbImage;
import java.awt.image.BufferedImage;
import java.awt.image.ColorModel;
import java.awt.image.ComponentColorModel;
import java.util.Arrays;

/**
 * Converts, scales and rotates pixels. Integer arithmetic gives the same result on every platform,
 * which Java 2D does not promise.
 */
final class Pixels {
    private static final int CHANNELS = 3;
    private static final int WHITE = 255;

    private Pixels() {}

    /**
     * Averages the area that each target pixel covers; an image of the target size keeps its
     * pixels. Lengths are in units that make a source pixel {@code width} wide and {@code height}
     * high, so a source pixel overlaps at most two target pixels in each direction.
     */
    static RgbImage scaleDown(BufferedImage image, int width, int height) {
        int sourceHeight = image.getHeight();
        long area = (long) image.getWidth() * sourceHeight;
        byte[] rgb = new byte[width * height * CHANNELS];
        int[] source = new int[image.getWidth() * (CHANNELS + 1)];
        int[] row = new int[(width + 1) * CHANNELS];
        long[] sums = new long[width * CHANNELS];
        int written = 0;
        int missing = sourceHeight;
        for (int y = 0; y < sourceHeight; y++) {
            readRow(image, y, source);
            scaleRow(source, image.getWidth(), row, width);
            int weight = Math.min(height, missing);
            missing -= weight;
            for (int i = 0; i < sums.length; i++) {
                sums[i] += (long) row[i] * weight;
                if (missing == 0) {
                    rgb[written++] = (byte) ((sums[i] + area / 2) / area);
                    sums[i] = (long) row[i] * (height - weight);
                }
            }
            if (missing == 0) {
                missing = sourceHeight - (height - weight);
            }
        }
        return new RgbImage(width, height, rgb);
    }

    private static void scaleRow(int[] source, int sourceWidth, int[] row, int width) {
        Arrays.fill(row, 0);
        int target = 0;
        int missing = sourceWidth;
        for (int x = 0; x < sourceWidth; x++) {
            int weight = Math.min(width, missing);
            for (int channel = 0; channel < CHANNELS; channel++) {
                int value = source[x * CHANNELS + channel];
                row[target + channel] += value * weight;
                row[target + CHANNELS + channel] += value * (width - weight);
            }
            missing -= width;
            if (missing <= 0) {
                missing += sourceWidth;
                target += CHANNELS;
            }
        }
    }

    /**
     * Reads a row as 8-bit RGB on white. Samples are used as stored where possible, because {@code
     * getRGB} takes grey for linear light and brightens it.
     */
    private static void readRow(BufferedImage image, int y, int[] rgb) {
        int width = image.getWidth();
        ColorModel model = image.getColorModel();
        int colors = model.getNumColorComponents();
        if (!(model instanceof ComponentColorModel) || (colors != 1 && colors != CHANNELS)) {
            int[] argb = image.getRGB(0, y, width, 1, null, 0, width);
            for (int i = 0; i < width * CHANNELS; i++) {
                int pixel = argb[i / CHANNELS];
                rgb[i] = onWhite((pixel >> (16 - 8 * (i % CHANNELS))) & WHITE, pixel >>> 24, WHITE);
            }
            return;
        }
        int bands = model.getNumComponents();
        int max = (1 << model.getComponentSize(0)) - 1;
        if (bands == CHANNELS && max == WHITE) {
            image.getRaster().getPixels(0, y, width, 1, rgb);
            return;
        }
        int[] samples = image.getRaster().getPixels(0, y, width, 1, new int[width * bands]);
        for (int x = 0; x < width; x++) {
            int alpha = model.hasAlpha() ? samples[x * bands + colors] : max;
            for (int channel = 0; channel < CHANNELS; channel++) {
                int value = samples[x * bands + (colors == 1 ? 0 : channel)];
                rgb[x * CHANNELS + channel] = onWhite(value, alpha, max);
            }
        }
    }

    private static int onWhite(int value, int alpha, int max) {
        if (alpha == WHITE && max == WHITE) {
            return value;
        }
        long full = (long) max * max;
        return (int) (((full - (long) (max - value) * alpha) * WHITE + full / 2) / full);
    }

    /** Extends an image to the right and downwards with white. */
    static RgbImage pad(RgbImage image, int width, int height) {
        if (width == image.width() && height == image.height()) {
            return image;
        }
        byte[] rgb = new byte[width * height * CHANNELS];
        Arrays.fill(rgb, (byte) WHITE);
        int rowBytes = image.width() * CHANNELS;
        for (int y = 0; y < image.height(); y++) {
            System.arraycopy(image.rgb(), y * rowBytes, rgb, y * width * CHANNELS, rowBytes);
        }
        return new RgbImage(width, height, rgb);
    }

    /** Applies an EXIF orientation. */
    static RgbImage upright(RgbImage image, int orientation) {
        if (orientation == 1) {
            return image;
        }
        boolean transposed = orientation >= 5;
        boolean flipsX = orientation == 2 || orientation == 3 || orientation >= 7;
        boolean flipsY =
                orientation == 3 || orientation == 4 || orientation == 6 || orientation == 7;
        int width = transposed ? image.height() : image.width();
        int height = transposed ? image.width() : image.height();
        byte[] rgb = new byte[image.rgb().length];
        for (int y = 0; y < image.height(); y++) {
            int row = flipsY ? image.height() - 1 - y : y;
            for (int x = 0; x < image.width(); x++) {
                int column = flipsX ? image.width() - 1 - x : x;
                int target = transposed ? column * width + row : row * width + column;
                System.arraycopy(
                        image.rgb(),
                        (y * image.width() + x) * CHANNELS,
                        rgb,
                        target * CHANNELS,
                        CHANNELS);
            }
        }
        return new RgbImage(width, height, rgb);
    }
}
