package coop.sahkar.coordinator.gateway.image;

import static coop.sahkar.coordinator.gateway.image.TestImages.encode;
import static coop.sahkar.coordinator.gateway.image.TestImages.hex;
import static coop.sahkar.coordinator.gateway.image.TestImages.resource;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.image.ImageDecoder.Size;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.testing.SystemStage;
import java.awt.image.BufferedImage;
import java.awt.image.DataBuffer;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import javax.imageio.ImageTypeSpecifier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

@SystemStage
class ImageDecoderTest {
    private static final int[][] QUADRANTS = {
        {255, 0, 0}, {0, 255, 0}, {0, 0, 255}, {255, 255, 255}
    };

    private static RgbImage decode(byte[] file) throws UnreadableImageException {
        return decode(file, false);
    }

    private static RgbImage decode(byte[] file, boolean lowDetail) throws UnreadableImageException {
        return RgbImage.fromWire(
                ImageDecoder.decode(ByteString.copyFrom(file), lowDetail, Integer.MAX_VALUE));
    }

    private static int[] samples(RgbImage image) {
        return IntStream.range(0, image.rgb().length).map(i -> image.rgb()[i] & 0xFF).toArray();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "orientation-2.jpg",
                "orientation-3.jpg",
                "orientation-4.jpg",
                "orientation-5.jpg",
                "orientation-6.jpg",
                "orientation-7.jpg",
                "orientation-8.jpg",
                "orientation-6.png",
                "orientation-6.webp",
                "cmyk.jpg",
                "progressive.jpg",
                "lossy.webp",
                "lossless.webp",
                "flat.webp",
                "transparent-lossy.webp",
                "transparent-lossless.webp",
                "transparent.gif",
                "transparent-palette.png",
                "animated.gif",
                "animated.webp"
            })
    void everyKindOfFileShowsTheSameUprightScene(String name) throws Exception {
        RgbImage image = decode(resource(name));
        assertThat(image.width()).isEqualTo(2 * image.height());
        for (int quadrant = 0; quadrant < QUADRANTS.length; quadrant++) {
            int x = image.width() / 4 * (1 + 2 * (quadrant % 2));
            int y = image.height() / 4 * (1 + 2 * (quadrant / 2));
            for (int channel = 0; channel < 3; channel++) {
                assertThat(image.rgb()[(y * image.width() + x) * 3 + channel] & 0xFF)
                        .as("quadrant %d, channel %d", quadrant, channel)
                        .isCloseTo(QUADRANTS[quadrant][channel], within(8));
            }
        }
    }

    @Test
    void aPngKeepsItsExactPixels() throws Exception {
        BufferedImage noise = TestImages.noise(37, 23);
        assertThat(samples(decode(encode(noise, "png"))))
                .isEqualTo(noise.getRaster().getPixels(0, 0, 37, 23, new int[37 * 23 * 3]));
    }

    @ParameterizedTest
    @CsvSource({
        "png, 8, 100, 255, 100",
        "jpeg, 8, 100, 255, 100",
        "png, 16, 25700, 65535, 100",
        "png, 8, 0, 51, 204",
        "png, 16, 0, 13107, 204"
    })
    void greyKeepsItsBrightnessAndBlendsWithWhite(
            String format, int bits, int grey, int alpha, int expected) throws Exception {
        int type = bits == 8 ? DataBuffer.TYPE_BYTE : DataBuffer.TYPE_USHORT;
        BufferedImage image =
                (alpha == (1 << bits) - 1
                                ? ImageTypeSpecifier.createGrayscale(bits, type, false)
                                : ImageTypeSpecifier.createGrayscale(bits, type, false, false))
                        .createBufferedImage(1, 1);
        image.getRaster().setPixel(0, 0, new int[] {grey, alpha});
        assertThat(samples(decode(encode(image, format)))).hasSize(3).containsOnly(expected);
    }

    @ParameterizedTest
    @CsvSource({
        "2048, 1024, false, 2048, 1024",
        "2400, 1200, false, 2048, 1024",
        "1920, 1200, false, 1831, 1144",
        "1093, 5, false, 1093, 11",
        "32000, 80, false, 14400, 144",
        "1000, 333, true, 512, 170",
        "100, 50, true, 100, 50",
        "1, 30000, true, 6, 512"
    })
    void largeImagesAreScaledDownAndNarrowOnesPadded(
            int width, int height, boolean lowDetail, int scaledWidth, int scaledHeight)
            throws Exception {
        RgbImage image = decode(TestImages.blankPng(width, height), lowDetail);
        assertThat(image.width()).isEqualTo(scaledWidth);
        assertThat(image.height()).isEqualTo(scaledHeight);
    }

    @Test
    void aLargerImageNeverGetsLessDetail() {
        Random random = new Random(1);
        for (int i = 0; i < 100_000; i++) {
            int width = (int) Math.pow(2, random.nextDouble(14));
            int height = (int) Math.pow(2, random.nextDouble(14));
            Size small = new Size(width, height).fitted(false).padded();
            Size large =
                    new Size(width + random.nextInt(width), height + random.nextInt(height))
                            .fitted(false)
                            .padded();
            // Sides are whole numbers, so the limit itself is missed by up to a row and a column.
            assertThat(large.width() * large.height())
                    .as("%d x %d", width, height)
                    .isBetween(
                            Math.min(small.width() * small.height(), 1920 * 1080),
                            Limits.MAX_DECODED_IMAGE_PIXELS);
            assertThat(Math.max(large.width(), large.height()))
                    .isLessThanOrEqualTo(100 * Math.min(large.width(), large.height()));
        }
    }

    @Test
    void paddingIsWhiteAndKeepsThePixels() throws Exception {
        int[] samples = samples(decode(TestImages.blankPng(1, 150)));
        assertThat(samples).hasSize(2 * 150 * 3).startsWith(0, 0, 0, 255, 255, 255, 0, 0, 0);
    }

    /** Each is a segment or padding, in hex, that follows the start marker. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "ffffff", // fill bytes
                "fffe0002 000000", // stray bytes after an empty comment
                "ffe00007 4a46494600", // JFIF without its fields
                "ffe0000c 4a46585800 10 ffd8ffd9", // a thumbnail with its own end marker
                "ffe1000c 457869660000 4d4d002a", // EXIF without a directory
                "ffe20014 4943435f50524f46494c4500 0103 00000000", // one of three ICC chunks
                "ffe20014 4943435f50524f46494c4500 0101 7fffffff", // a damaged ICC profile
                "ffe2000a 4d504600 4d4d002a" // the index of a multi-picture file
            })
    void aCamerasMetadataDoesNotChangeAJpeg(String inserted) throws Exception {
        for (String name : List.of("orientation-6.jpg", "progressive.jpg")) {
            ByteString photo = ByteString.copyFrom(resource(name));
            ByteString largest = ByteString.copyFrom(Arrays.copyOf(hex("ffe5ffff"), 0x10001));
            ByteString file =
                    photo.substring(0, 2)
                            .concat(ByteString.copyFrom(hex(inserted)))
                            .concat(largest)
                            .concat(photo.substring(2))
                            .concat(photo); // where a gain map is
            assertThat(decode(file.toByteArray()).rgb()).isEqualTo(decode(resource(name)).rgb());
        }
    }

    @ParameterizedTest
    @CsvSource({
        "orientation-6.jpg, ''",
        "progressive.jpg, ''",
        "orientation-6.jpg, 00ffe1ffff53454654"
    })
    void aJpegNeedsNoEndMarker(String name, String trailer) throws Exception {
        byte[] photo = resource(name);
        ByteString file =
                ByteString.copyFrom(photo, 0, photo.length - 2)
                        .concat(ByteString.copyFrom(hex(trailer)));
        assertThat(decode(file.toByteArray()).rgb()).isEqualTo(decode(photo).rgb());
    }

    @Test
    void aPhotoOf200MegapixelsIsDecoded() throws Exception {
        RgbImage image = decode(TestImages.greyJpeg(16_320, 12_240));
        assertThat(new Size(image.width(), image.height())).isEqualTo(new Size(1672, 1254));
        assertThat(image.rgb()[image.rgb().length - 1]).isEqualTo((byte) 128);
        assertThatThrownBy(() -> decode(TestImages.greyJpeg(16_320, 16_320)))
                .hasMessageContaining("may have 210 megapixels");
    }

    @Test
    void scalingAveragesTheCoveredArea() {
        BufferedImage image = new BufferedImage(3, 3, BufferedImage.TYPE_BYTE_GRAY);
        image.getRaster().setPixels(0, 0, 3, 3, new int[] {90, 0, 0, 0, 180, 0, 0, 90, 0});
        assertThat(samples(Pixels.scaleDown(image, 2, 2)))
                .containsExactly(60, 60, 60, 20, 20, 20, 40, 40, 40, 40, 40, 40);
    }

    @Test
    void dataAfterAJpegIsIgnored() throws Exception {
        byte[] photo = resource("orientation-6.jpg");
        byte[] withVideo = new byte[photo.length + 100_000];
        new Random(1).nextBytes(withVideo);
        System.arraycopy(photo, 0, withVideo, 0, photo.length);
        assertThat(decode(withVideo).rgb()).isEqualTo(decode(photo).rgb());
    }

    @ParameterizedTest
    @ValueSource(strings = {"png", "jpeg", "gif"})
    void aFileWithMissingDataIsRefused(String format) {
        byte[] file = encode(TestImages.noise(64, 64), format);
        byte[] firstHalf = Arrays.copyOf(file, file.length / 2);
        assertThatThrownBy(() -> decode(firstHalf)).hasMessageContaining("damaged");
        System.arraycopy(file, file.length - 12, firstHalf, firstHalf.length - 12, 12);
        assertThatThrownBy(() -> decode(firstHalf)).hasMessageContaining("damaged");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "orientation-6.jpg",
                "orientation-6.png",
                "transparent-lossy.webp",
                "animated.webp",
                "lossless.webp",
                "transparent.gif"
            })
    void aCorruptedFileIsDecodedOrRefused(String name) {
        Random random = new Random(1);
        int refused = 0;
        for (int i = 0; i < 100; i++) {
            byte[] file = resource(name);
            file[random.nextInt(file.length)] ^= (byte) (1 << random.nextInt(8));
            try {
                decode(file);
            } catch (UnreadableImageException _) {
                refused++;
            }
        }
        assertThat(refused).isPositive();
    }

    @Test
    void aWebpBitstreamCannotExceedTheLimitBehindASmallHeader() {
        byte[] file = resource("transparent-lossy.webp");
        int chunk = new String(file, StandardCharsets.ISO_8859_1).indexOf("VP8 ");
        ByteBuffer.wrap(file).order(ByteOrder.LITTLE_ENDIAN).putInt(chunk + 14, 0x3FFF3FFF);
        assertThatThrownBy(() -> decode(file)).hasMessageContaining("16383 × 16383");
    }
}
