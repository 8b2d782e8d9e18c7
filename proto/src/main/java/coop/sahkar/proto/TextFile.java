package coop.sahkar.proto;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads user-edited text files, which may have a byte order mark and Windows line endings. */
@Internal
public final class TextFile {
    private TextFile() {}

    /**
     * Returns a file's text with line endings normalized to {@code \n}.
     *
     * @throws IOException if it cannot be read, or is neither UTF-8 nor UTF-16 with a byte order
     *     mark
     */
    public static String read(Path path) throws IOException {
        byte[] bytes = Files.readAllBytes(path);
        Charset charset = StandardCharsets.UTF_8;
        int bomLength = 0;
        if (startsWith(bytes, 0xEF, 0xBB, 0xBF)) {
            bomLength = 3;
        } else if (startsWith(bytes, 0xFF, 0xFE)) {
            bomLength = 2;
            charset = StandardCharsets.UTF_16LE;
        } else if (startsWith(bytes, 0xFE, 0xFF)) {
            bomLength = 2;
            charset = StandardCharsets.UTF_16BE;
        }
        try {
            ByteBuffer content = ByteBuffer.wrap(bytes, bomLength, bytes.length - bomLength);
            String text = charset.newDecoder().decode(content).toString();
            return text.replace("\r\n", "\n").replace('\r', '\n');
        } catch (CharacterCodingException e) {
            throw new IOException("it is not a UTF-8 text file", e);
        }
    }

    private static boolean startsWith(byte[] bytes, int... prefix) {
        for (int i = 0; i < prefix.length; i++) {
            if (i >= bytes.length || (bytes[i] & 0xFF) != prefix[i]) {
                return false;
            }
        }
        return true;
    }
}
