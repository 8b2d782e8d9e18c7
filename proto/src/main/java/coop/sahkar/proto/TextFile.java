package coop.sahkar.proto;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PushbackInputStream;
import java.io.Reader;
import java.io.StringWriter;
import java.nio.charset.Charset;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads user-edited text files, which may have a byte order mark and Windows line endings. */
@Internal
public final class TextFile {
    /**
     * Stands for bytes that are not valid in the file's encoding. It is not a Unicode character.
     */
    public static final char INVALID = '\uFFFF';

    private static final int MAX_BOM_BYTES = 3;

    private TextFile() {}

    /**
     * Returns a file's text with line endings normalized to {@code \n}.
     *
     * @throws IOException if it cannot be read, or is neither UTF-8 nor UTF-16 with a byte order
     *     mark
     */
    public static String read(Path path) throws IOException {
        StringWriter text = new StringWriter();
        try (Reader reader = open(path)) {
            reader.transferTo(text);
        }
        if (text.toString().indexOf(INVALID) >= 0) {
            throw new IOException("it is not a UTF-8 text file");
        }
        return text.toString().replace("\r\n", "\n").replace('\r', '\n');
    }

    /**
     * Opens a file of any size, after its byte order mark. Invalid bytes read as {@link #INVALID}.
     */
    public static BufferedReader open(Path path) throws IOException {
        PushbackInputStream in = new PushbackInputStream(Files.newInputStream(path), MAX_BOM_BYTES);
        try {
            return new BufferedReader(
                    new InputStreamReader(
                            in,
                            skipByteOrderMark(in)
                                    .newDecoder()
                                    .onMalformedInput(CodingErrorAction.REPLACE)
                                    .replaceWith(String.valueOf(INVALID))));
        } catch (IOException e) {
            in.close();
            throw e;
        }
    }

    private static Charset skipByteOrderMark(PushbackInputStream in) throws IOException {
        byte[] bytes = in.readNBytes(MAX_BOM_BYTES);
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
        in.unread(bytes, bomLength, bytes.length - bomLength);
        return charset;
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
