package coop.sahkar.deploy.cli.batch;

import coop.sahkar.proto.TextFile;
import java.io.BufferedReader;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * Reads the rows of a file one at a time. Its name or its first line says whether they are JSON.
 */
final class RowReader implements Closeable {
    /** No pool accepts a larger request. */
    static final int MAX_LINE_CHARS = 32 << 20;

    private final BufferedReader text;
    private final RowParser parser;
    private boolean json;
    private boolean started;
    private boolean afterCarriageReturn;
    private int line;

    RowReader(Path file, RowParser parser) throws IOException {
        this.text = TextFile.open(file);
        this.parser = parser;
        this.json = file.toString().matches("(?is).*\\.(jsonl?|ndjson)");
    }

    /** True if an option gives every row the same model. */
    boolean hasOneModel() {
        return parser.overrides().has("model");
    }

    /** Returns the next row; null at the end of the file. */
    @Nullable Row next() throws IOException {
        String content;
        do {
            content = readLine();
            line++;
        } while (content != null && content.isBlank());
        if (content == null) {
            return null;
        }
        json |= !started && RowParser.isJsonLine(content);
        started = true;
        if (content.length() > MAX_LINE_CHARS) {
            return invalid("It is longer than %d MiB; shorten it.".formatted(MAX_LINE_CHARS >> 20));
        }
        if (content.indexOf(TextFile.INVALID) >= 0 || content.indexOf('\0') >= 0) {
            return invalid("It is not UTF-8 text; save the file as UTF-8.");
        }
        return json ? parser.parseJson(line, content) : parser.parsePrompt(line, content.strip());
    }

    private Row invalid(String reason) {
        return new Row.Invalid(line, RowParser.defaultId(line), reason);
    }

    /** Unlike {@link BufferedReader#readLine}, keeps at most one character more than the limit. */
    private @Nullable String readLine() throws IOException {
        StringBuilder content = new StringBuilder();
        int next = text.read();
        if (afterCarriageReturn && next == '\n') {
            next = text.read();
        }
        for (; next >= 0 && next != '\n' && next != '\r'; next = text.read()) {
            if (content.length() <= MAX_LINE_CHARS) {
                content.append((char) next);
            }
        }
        afterCarriageReturn = next == '\r';
        return next < 0 && content.isEmpty() ? null : content.toString();
    }

    @Override
    public void close() throws IOException {
        text.close();
    }
}
