package coop.sahkar.client.http;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/** Splits a byte stream into lines, enforcing limits on line length and total size. */
final class BoundedLineReader {
    private static final int CHUNK_BYTES = 8192;

    private final InputStream in;
    private final byte[] chunk = new byte[CHUNK_BYTES];
    private int position;
    private int limit;
    private long totalBytes;

    BoundedLineReader(InputStream in) {
        this.in = in;
    }

    /** Returns the next line without its terminator; null at the end of the stream. */
    @Nullable String readLine() throws IOException, NotAnAnswer {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        while (true) {
            if (position == limit && !fill()) {
                return line.size() == 0 ? null : decode(line);
            }
            int start = position;
            while (position < limit && chunk[position] != '\n') {
                position++;
            }
            line.write(chunk, start, position - start);
            if (line.size() > ResponseLimits.MAX_LINE_BYTES) {
                throw new NotAnAnswer(
                        "sent a line of more than %s bytes"
                                .formatted(ResponseLimits.MAX_LINE_BYTES));
            }
            if (position < limit) {
                position++;
                return decode(line);
            }
        }
    }

    private boolean fill() throws IOException, NotAnAnswer {
        position = 0;
        limit = Math.max(0, in.read(chunk));
        totalBytes += limit;
        if (totalBytes > ResponseLimits.MAX_STREAM_BYTES) {
            throw new NotAnAnswer(
                    "sent more than %s bytes in one response"
                            .formatted(ResponseLimits.MAX_STREAM_BYTES));
        }
        return limit > 0;
    }

    private static String decode(ByteArrayOutputStream line) {
        String text = line.toString(StandardCharsets.UTF_8);
        return text.endsWith("\r") ? text.substring(0, text.length() - 1) : text;
    }
}
