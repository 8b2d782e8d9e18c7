package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpData;
import java.nio.charset.StandardCharsets;

/** Framing for streamed HTTP responses. */
public final class ServerSentEvents {
    private static final byte[] DATA_PREFIX = "data: ".getBytes(StandardCharsets.UTF_8);
    private static final byte[] EVENT_END = "\n\n".getBytes(StandardCharsets.UTF_8);

    private ServerSentEvents() {}

    /** Frames JSON as a server-sent event. */
    public static HttpData event(byte[] body) {
        byte[] frame = new byte[DATA_PREFIX.length + body.length + EVENT_END.length];
        System.arraycopy(DATA_PREFIX, 0, frame, 0, DATA_PREFIX.length);
        System.arraycopy(body, 0, frame, DATA_PREFIX.length, body.length);
        System.arraycopy(EVENT_END, 0, frame, DATA_PREFIX.length + body.length, EVENT_END.length);
        return HttpData.wrap(frame);
    }

    /** Frames JSON as a server-sent event. */
    public static HttpData event(String json) {
        return event(json.getBytes(StandardCharsets.UTF_8));
    }

    /** Joins two events for one write. */
    public static HttpData concat(HttpData first, HttpData second) {
        return HttpData.ofUtf8(first.toStringUtf8() + second.toStringUtf8());
    }

    /** Frames JSON as a server-sent event with an {@code event} field. */
    public static HttpData namedEvent(String name, String json) {
        return HttpData.ofUtf8("event: " + name + "\ndata: " + json + "\n\n");
    }
}
