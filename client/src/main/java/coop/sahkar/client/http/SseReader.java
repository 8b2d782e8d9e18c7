package coop.sahkar.client.http;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** Server-sent events of a stream of lines. */
final class SseReader {
    /** What comes. */
    sealed interface Frame {
        /** An event; its name is empty when none was given. */
        record Event(String name, String data) implements Frame {}

        /** A comment: the service is alive. */
        record Comment() implements Frame {}
    }

    private final BoundedLineReader lines;

    SseReader(BoundedLineReader lines) {
        this.lines = lines;
    }

    /** The next frame; null at the end. What an unfinished event left behind is dropped. */
    @Nullable Frame next() throws IOException, MalformedResponseException {
        StringBuilder data = new StringBuilder();
        String name = "";
        boolean any = false;
        String line;
        while ((line = lines.next()) != null) {
            if (line.isEmpty()) {
                if (any) {
                    return new Frame.Event(name, data.toString());
                }
                name = "";
            } else if (line.startsWith(":")) {
                if (!any) {
                    return new Frame.Comment();
                }
            } else if (line.startsWith("data:")) {
                data.append(any ? "\n" : "").append(value(line, "data:"));
                any = true;
                if (data.length() > ResponseLimits.MAX_EVENT_CHARS) {
                    throw new MalformedResponseException(
                            "sent an event of more than %s characters"
                                    .formatted(ResponseLimits.MAX_EVENT_CHARS));
                }
            } else if (line.startsWith("event:")) {
                name = value(line, "event:");
            } else if (line.startsWith("{") || line.startsWith("<")) {
                throw new MalformedResponseException("sent lines that are no server-sent events");
            }
        }
        // Some services leave out the blank line after the last event.
        return any ? new Frame.Event(name, data.toString()) : null;
    }

    private static String value(String line, String field) {
        String value = line.substring(field.length());
        return value.startsWith(" ") ? value.substring(1) : value;
    }
}
