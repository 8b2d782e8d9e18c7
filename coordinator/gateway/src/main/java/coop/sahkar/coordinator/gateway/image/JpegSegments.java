package coop.sahkar.coordinator.gateway.image;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import java.nio.ByteBuffer;
import java.util.HexFormat;

/**
 * Reduces a JPEG file to what defines the pixels of its first image. Cameras add thumbnails, colour
 * profiles, gain maps, videos and vendors' data, pad between segments, and may omit the end marker.
 * Viewers ignore faults in all of those, and ImageIO does not.
 */
final class JpegSegments {
    private static final int BASELINE_FRAME = 0xC0;
    private static final int PROGRESSIVE_FRAME = 0xC2;
    private static final int FIRST_RESTART = 0xD0;
    private static final int START = 0xD8;
    private static final int END = 0xD9;
    private static final int SCAN = 0xDA;
    private static final int APP0 = 0xE0;
    private static final int APP1 = 0xE1;
    private static final int APP14 = 0xEE;

    /** The offset of the number of components in a frame header. */
    private static final int FRAME_COMPONENTS = 5;

    private static final ByteString START_MARKER = hex("ffd8");
    private static final ByteString END_MARKER = hex("ffd9");

    /** Declares YCbCr, as the JFIF or EXIF segment that it replaces did. */
    private static final ByteString PLAIN_JFIF = hex("ffe000104a46494600010100000100010000");

    private final ByteString file;
    private final ByteBuffer bytes;
    private final ByteString.Output tables = ByteString.newOutput();
    private ByteString colorSpace = ByteString.EMPTY;
    private int orientation = ImageContainer.UPRIGHT;
    private int components;
    private boolean progressive;
    private double samplesPerPixel = 1;

    private JpegSegments(ByteString file, ByteBuffer bytes) {
        this.file = file;
        this.bytes = bytes;
    }

    /**
     * Reads a file, given also as a buffer.
     *
     * @throws IndexOutOfBoundsException if a segment is cut off
     */
    static ImageContainer read(ByteString file, ByteBuffer bytes) throws UnreadableImageException {
        return new JpegSegments(file, bytes).read();
    }

    private ImageContainer read() throws UnreadableImageException {
        int firstScan = nextMarker(2);
        while (marker(firstScan) != SCAN) {
            readHeader(firstScan);
            firstScan = nextSegment(firstScan);
        }
        boolean singleScan = !progressive && payload(firstScan).get(0) == components;
        int end = nextSegment(firstScan);
        for (int scans = 1; !singleScan && marker(end) != END; end = nextSegment(end)) {
            if (marker(end) == SCAN && ++scans > GatewayLimits.MAX_JPEG_SCANS) {
                throw UnreadableImageException.damaged();
            }
        }
        return new ImageContainer(
                "jpeg",
                orientation,
                singleScan
                        ? GatewayLimits.MAX_JPEG_PIXELS
                        : (int) (GatewayLimits.MAX_PROGRESSIVE_JPEG_SAMPLES / samplesPerPixel),
                START_MARKER
                        .concat(colorSpace)
                        .concat(tables.toByteString())
                        .concat(file.substring(firstScan, end))
                        .concat(END_MARKER));
    }

    private void readHeader(int at) throws UnreadableImageException {
        int marker = marker(at);
        if (marker == END) {
            throw UnreadableImageException.damaged();
        }
        ByteBuffer payload = payload(at);
        int end = at + 4 + payload.limit();
        boolean exif = marker == APP1 && ImageContainer.hasText(payload, 0, "Exif");
        if (exif && orientation == ImageContainer.UPRIGHT) {
            orientation = ImageContainer.orientation(payload);
        }
        if (marker == APP14 && ImageContainer.hasText(payload, 0, "Adobe")) {
            colorSpace = file.substring(at, end);
        } else if (exif || (marker == APP0 && ImageContainer.hasText(payload, 0, "JFIF"))) {
            colorSpace = colorSpace.isEmpty() ? PLAIN_JFIF : colorSpace;
        } else if (marker < APP0) {
            tables.write(file.substring(at, end).toByteArray(), 0, end - at);
        }
        if (marker >= BASELINE_FRAME && marker <= PROGRESSIVE_FRAME) {
            progressive = marker == PROGRESSIVE_FRAME;
            readComponents(payload);
        }
    }

    private void readComponents(ByteBuffer frame) {
        components = frame.get(FRAME_COMPONENTS);
        int samples = 0;
        int maxSamples = 1;
        for (int i = 0; i < components; i++) {
            int factors = Byte.toUnsignedInt(frame.get(FRAME_COMPONENTS + 2 + 3 * i));
            int own = (factors >> 4) * (factors & 0xF);
            samples += own;
            maxSamples = Math.max(maxSamples, own);
        }
        // Four full components count as three, so that any file may have 25 megapixels.
        samplesPerPixel = Math.clamp((double) samples / maxSamples, 1, 3);
    }

    private ByteBuffer payload(int at) {
        return bytes.slice(at + 4, bytes.getChar(at + 2) - 2);
    }

    private int nextSegment(int at) {
        return nextMarker(at + 4 + payload(at).limit());
    }

    /** The end of the file counts as an end marker. */
    private int marker(int at) {
        return at + 1 < bytes.limit() ? Byte.toUnsignedInt(bytes.get(at + 1)) : END;
    }

    /** Skips compressed data, padding, and markers without a segment. */
    private int nextMarker(int from) {
        for (int at = from; at < bytes.limit(); at++) {
            if (bytes.get(at) == (byte) 0xFF) {
                int marker = marker(at);
                if (marker > 1 && marker != 0xFF && (marker < FIRST_RESTART || marker > START)) {
                    return at;
                }
            }
        }
        return bytes.limit();
    }

    private static ByteString hex(String digits) {
        return ByteString.copyFrom(HexFormat.of().parseHex(digits));
    }
}
