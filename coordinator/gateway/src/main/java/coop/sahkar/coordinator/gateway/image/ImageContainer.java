package coop.sahkar.coordinator.gateway.image;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/**
 * What a file's chunks tell without decoding it. The format comes from the signature, since clients
 * often send a wrong media type.
 *
 * @param format the format's name in ImageIO
 * @param orientation the EXIF orientation, from 1 (upright) to 8
 * @param maxPixels the limit for this kind of file
 * @param data what the decoder reads
 */
record ImageContainer(String format, int orientation, int maxPixels, ByteString data) {
    static final int UPRIGHT = 1;
    private static final int MAX_ORIENTATION = 8;
    private static final int ORIENTATION_TAG = 0x0112;
    private static final int TIFF_ENTRY_BYTES = 12;
    private static final String EXIF_PREFIX = "Exif\0\0";

    /** The bytes of an animation frame before its own chunks. */
    private static final int WEBP_FRAME_HEADER_BYTES = 16;

    private static final int WEBP_SIZE_MASK = 0x3FFF;

    static ImageContainer read(ByteString data) throws UnreadableImageException {
        ByteBuffer file = data.asReadOnlyByteBuffer().slice();
        try {
            if (hasText(file, 0, "\u0089PNG")) {
                return readPng(data, file);
            } else if (hasText(file, 0, "\u00FF\u00D8\u00FF")) {
                return JpegSegments.read(data, file);
            } else if (hasText(file, 0, "RIFF") && hasText(file, 8, "WEBP")) {
                return readWebp(data, file.duplicate().order(ByteOrder.LITTLE_ENDIAN));
            } else if (hasText(file, 0, "GIF8")) {
                return new ImageContainer("gif", UPRIGHT, GatewayLimits.MAX_IMAGE_PIXELS, data);
            }
        } catch (IndexOutOfBoundsException _) {
            throw UnreadableImageException.damaged();
        }
        throw new UnreadableImageException(
                hasText(file, 4, "ftyp")
                        ? "is a HEIC, AVIF or video file; convert it to JPEG or PNG."
                        : "is not a PNG, JPEG, WebP or GIF file; convert it to one of those.");
    }

    static void checkSize(int width, int height, int maxPixels) throws UnreadableImageException {
        if (width < 1 || height < 1) {
            throw UnreadableImageException.damaged();
        }
        if ((long) width * height > maxPixels
                || Math.max(width, height) > GatewayLimits.MAX_IMAGE_SIDE) {
            throw new UnreadableImageException(
                    "has %d × %d pixels, but such a file may have %d megapixels and %d pixels per side; scale it down."
                            .formatted(
                                    width,
                                    height,
                                    maxPixels / 1_000_000,
                                    GatewayLimits.MAX_IMAGE_SIDE));
        }
    }

    private static ImageContainer readPng(ByteString data, ByteBuffer file) {
        int orientation = UPRIGHT;
        for (int at = 8; !hasText(file, at + 4, "IEND"); ) {
            ByteBuffer chunk = file.slice(at + 8, file.getInt(at));
            if (hasText(file, at + 4, "eXIf")) {
                orientation = orientation(chunk);
            }
            at += 12 + chunk.limit(); // the length, the type and the checksum
        }
        return new ImageContainer("png", orientation, GatewayLimits.MAX_IMAGE_PIXELS, data);
    }

    /** The decoder would decode every bitstream, whatever size the file's header declares. */
    private static ImageContainer readWebp(ByteString data, ByteBuffer file)
            throws UnreadableImageException {
        int orientation = UPRIGHT;
        int bitstreams = 0;
        int alphaPlanes = 0;
        int frames = 0;
        int end = file.slice(8, file.getInt(4)).limit() + 8;
        for (int at = 12; at < end; ) {
            ByteBuffer chunk = file.slice(at + 8, file.getInt(at + 4)).order(file.order());
            if (hasText(file, at, "ANMF") && frames++ == 0) {
                at += 8 + WEBP_FRAME_HEADER_BYTES; // only the first frame is decoded
                continue;
            }
            if (hasText(file, at, "EXIF")) {
                orientation = orientation(chunk);
            } else if (hasText(file, at, "VP8 ")) {
                checkSize(
                        chunk.getShort(6) & WEBP_SIZE_MASK,
                        chunk.getShort(8) & WEBP_SIZE_MASK,
                        GatewayLimits.MAX_WEBP_PIXELS);
            }
            bitstreams += hasText(file, at, "VP8 ") || hasText(file, at, "VP8L") ? 1 : 0;
            alphaPlanes += hasText(file, at, "ALPH") ? 1 : 0;
            at += 8 + chunk.limit() + chunk.limit() % 2;
        }
        if (bitstreams != 1 || alphaPlanes > 1) {
            throw UnreadableImageException.damaged();
        }
        return new ImageContainer("webp", orientation, GatewayLimits.MAX_WEBP_PIXELS, data);
    }

    /** Damaged EXIF data leaves the image as it is stored, as viewers do. */
    static int orientation(ByteBuffer exif) {
        int start = hasText(exif, 0, EXIF_PREFIX) ? EXIF_PREFIX.length() : 0;
        ByteBuffer tiff = exif.slice(start, exif.limit() - start);
        tiff.order(hasText(tiff, 0, "II") ? ByteOrder.LITTLE_ENDIAN : ByteOrder.BIG_ENDIAN);
        try {
            int directory = tiff.getInt(4);
            for (int i = 0; i < tiff.getChar(directory); i++) {
                int entry = directory + 2 + i * TIFF_ENTRY_BYTES;
                if (tiff.getChar(entry) == ORIENTATION_TAG) {
                    int value = tiff.getChar(entry + 8);
                    return value >= UPRIGHT && value <= MAX_ORIENTATION ? value : UPRIGHT;
                }
            }
            return UPRIGHT;
        } catch (IndexOutOfBoundsException _) {
            return UPRIGHT;
        }
    }

    static boolean hasText(ByteBuffer bytes, int at, String text) {
        return at + text.length() <= bytes.limit()
                && bytes.slice(at, text.length())
                        .equals(ByteBuffer.wrap(text.getBytes(StandardCharsets.ISO_8859_1)));
    }
}
