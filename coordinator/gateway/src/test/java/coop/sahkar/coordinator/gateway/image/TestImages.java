package coop.sahkar.coordinator.gateway.image;

import java.awt.image.BufferedImage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.HexFormat;
import java.util.Objects;
import java.util.Random;
import javax.imageio.ImageIO;

/** Image files for tests. */
final class TestImages {
    private TestImages() {}

    /** Returns a file that {@code make_images.py} wrote. */
    static byte[] resource(String name) {
        try (InputStream in = TestImages.class.getResourceAsStream(name)) {
            return Objects.requireNonNull(in, name).readAllBytes();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static byte[] encode(BufferedImage image, String format) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        try {
            ImageIO.write(image, format, out);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return out.toByteArray();
    }

    static BufferedImage noise(int width, int height) {
        BufferedImage image = new BufferedImage(width, height, BufferedImage.TYPE_3BYTE_BGR);
        byte[] samples = new byte[width * height * 3];
        new Random(1).nextBytes(samples);
        image.getRaster().setDataElements(0, 0, width, height, samples);
        return image;
    }

    static byte[] hex(String digits) {
        return HexFormat.of().parseHex(digits.replace(" ", ""));
    }

    /**
     * Writes a mid-grey JPEG without holding its pixels. Each Huffman table has one code, so a
     * block is two zero bits: no change in brightness, and the end of the block.
     */
    static byte[] greyJpeg(int width, int height) {
        String oneCode = "01" + "00".repeat(16);
        return hex(
                "ffd8 ffdb0043 00"
                        + "01".repeat(64)
                        + "ffc0000b 08 %04x %04x 01 011100".formatted(height, width)
                        + ("ffc40014 00" + oneCode + "ffc40014 10" + oneCode)
                        + "ffda0008 01 0100 003f00"
                        + "00"
                                .repeat(
                                        Math.ceilDiv(
                                                Math.ceilDiv(width, 8) * Math.ceilDiv(height, 8),
                                                4))
                        + "ffd9");
    }

    /** Returns a black PNG, which compresses to almost nothing. */
    static byte[] blankPng(int width, int height) {
        return encode(new BufferedImage(width, height, BufferedImage.TYPE_BYTE_BINARY), "png");
    }
}
