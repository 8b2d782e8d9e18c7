package coop.sahkar.client;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;

/** Turns image files into the {@code data:} URLs that {@link ChatMessage#images} holds. */
public final class Images {
    /** The largest file whose base64 form fits a request of 32 MiB. */
    private static final int MAX_FILE_BYTES = 23 * 1024 * 1024;

    private static final int SIGNATURE_BYTES = 12;

    private Images() {}

    /**
     * Reads a PNG, JPEG, WebP or GIF file.
     *
     * @throws IllegalArgumentException if it has another format, or more than 23 MiB
     */
    public static String dataUrl(Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return dataUrl(in.readNBytes(MAX_FILE_BYTES + 1));
        }
    }

    /**
     * Encodes the bytes of a PNG, JPEG, WebP or GIF file.
     *
     * @throws IllegalArgumentException if it has another format, or more than 23 MiB
     */
    public static String dataUrl(byte[] file) {
        if (file.length > MAX_FILE_BYTES) {
            throw new IllegalArgumentException(
                    "an image may have at most %s MiB; scale it down"
                            .formatted(MAX_FILE_BYTES >> 20));
        }
        return "data:" + mediaType(file) + ";base64," + Base64.getEncoder().encodeToString(file);
    }

    private static String mediaType(byte[] file) {
        String start =
                new String(
                        file,
                        0,
                        Math.min(file.length, SIGNATURE_BYTES),
                        StandardCharsets.ISO_8859_1);
        if (start.startsWith("\u0089PNG")) {
            return "image/png";
        } else if (start.startsWith("\u00FF\u00D8\u00FF")) {
            return "image/jpeg";
        } else if (start.startsWith("RIFF") && start.endsWith("WEBP")) {
            return "image/webp";
        } else if (start.startsWith("GIF8")) {
            return "image/gif";
        }
        throw new IllegalArgumentException(
                "an image must be a PNG, JPEG, WebP or GIF file; convert it to one of those");
    }
}
