package coop.sahkar.client.http;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** Parses server-sent events from a stream of lines. */
final class Sse {
    /** An event or a comment. */
    sealed interface Frame {
        /** An event; its name is empty when none was given. */
        record Event(String name, String data) implements Frame {}

        /** A comment line, which providers send as a keep-alive. */
        record Comment() implements Frame {}
    }

    private final BoundedLineReader lines;

    Sse(BoundedLineReader lines) {
        this.lines = lines;
    }

    /**
     * Returns the next frame; null at the end of the stream. A trailing event without data is
     * dropped.
     */
    @Nullable Frame next() throws IOException, NotAnAnswer {
        StringBuilder data = new StringBuilder();
        String name = "";
        boolean hasData = false;
        String line;
        while ((line = lines.readLine()) != null) {
            if (line.isEmpty()) {
                if (hasData) {
                    return new Frame.Event(name, data.toString());
                }
                name = "";
            } else if (line.startsWith(":")) {
                if (!hasData) {
                    return new Frame.Comment();
                }
            } else if (line.startsWith("data:")) {
                data.append(hasData ? "\n" : "").append(value(line, "data:"));
                hasData = true;
                if (data.length() > ResponseLimits.MAX_EVENT_CHARS) {
                    throw new NotAnAnswer(
                            "sent an event of more than %s characters"
                                    .formatted(ResponseLimits.MAX_EVENT_CHARS));
                }
            } else if (line.startsWith("event:")) {
                name = value(line, "event:");
            } else if (line.startsWith("{") || line.startsWith("<")) {
                throw new NotAnAnswer("sent lines that are not server-sent events");
            }
        }
        // Some services leave out the blank line after the last event.
        return hasData ? new Frame.Event(name, data.toString()) : null;
    }

    private static String value(String line, String field) {
        String value = line.substring(field.length());
        return value.startsWith(" ") ? value.substring(1) : value;
    }
}
