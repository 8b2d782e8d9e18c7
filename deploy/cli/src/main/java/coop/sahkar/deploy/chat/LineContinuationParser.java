package coop.sahkar.deploy.chat;

import java.util.List;
import org.jline.reader.EOFError;
import org.jline.reader.ParsedLine;
import org.jline.reader.Parser;

/**
 * A JLine parser that accepts input verbatim; a trailing backslash continues it on the next line.
 */
final class LineContinuationParser implements Parser {

    @Override
    public ParsedLine parse(String line, int cursor, ParseContext context) {
        if (context == ParseContext.ACCEPT_LINE && line.endsWith("\\")) {
            throw new EOFError(-1, -1, "line continuation");
        }
        return new UnsplitLine(line, cursor);
    }

    /** Removes the continuation backslashes from multi-line input. */
    static String joinLines(String input) {
        return input.replace("\\\n", "\n");
    }

    private record UnsplitLine(String line, int cursor) implements ParsedLine {
        @Override
        public String word() {
            return line;
        }

        @Override
        public int wordCursor() {
            return cursor;
        }

        @Override
        public int wordIndex() {
            return 0;
        }

        @Override
        public List<String> words() {
            return List.of(line);
        }
    }
}
