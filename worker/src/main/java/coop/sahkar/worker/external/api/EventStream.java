package coop.sahkar.worker.external.api;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.external.api.Completer.Chunk;
import coop.sahkar.worker.external.api.Completer.End;
import coop.sahkar.worker.external.api.EngineException.Kind;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/** Reads a completion from server-sent events or NDJSON, with one JSON object per line. */
final class EventStream implements Completer.Stream {
    /** vLLM's first event repeats the prompt's ids, which take up to 7 bytes each. */
    private static final int MAX_LINE_BYTES = 16 << 20;

    private static final int INITIAL_BUFFER_BYTES = 8 << 10;
    private static final byte[] DATA = "data:".getBytes(UTF_8);
    private static final byte[] DONE = "[DONE]".getBytes(UTF_8);
    private static final byte[] ERROR = "error:".getBytes(UTF_8);
    private static final Pattern IGNORED_LINE = Pattern.compile("(?s)(event|id|retry)?:.*");

    /** Translates the events of one response. */
    interface Decoder {
        /** Adds an event's output; returns the end if the event reports or updates it. */
        Optional<End> decode(JsonNode event, Queue<Chunk> output) throws EngineException;
    }

    private final EngineHttp http;
    private final InputStream body;
    private final Decoder decoder;
    private final Queue<Chunk> chunks = new ArrayDeque<>();
    private byte[] buffer = new byte[INITIAL_BUFFER_BYTES];
    private int position;
    private int limit;
    private boolean finished;
    private @Nullable End end;

    EventStream(EngineHttp http, InputStream body, Decoder decoder) {
        this.http = http;
        this.body = body;
        this.decoder = decoder;
    }

    @Override
    public Optional<Chunk> next() throws EngineException, InterruptedException {
        try {
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
            while (chunks.isEmpty() && !finished) {
                readLine();
            }
            if (chunks.isEmpty() && end == null) {
                throw http.error(Kind.UNAVAILABLE, "has ended a response without its final event");
            }
            return Optional.ofNullable(chunks.poll());
        } catch (EngineException | InterruptedException e) {
            close();
            throw e;
        }
    }

    private void readLine() throws EngineException, InterruptedException {
        int length = 0;
        while (!finished) {
            if (position + length == limit) {
                finished = !fill();
            } else if (buffer[position + length] == '\n') {
                break;
            } else {
                length++;
            }
        }
        int from = position;
        position += length + 1;
        onLine(from, from + length);
    }

    /** Reads more of the current line; false at the end of the body. */
    private boolean fill() throws EngineException, InterruptedException {
        if (position > 0) {
            System.arraycopy(buffer, position, buffer, 0, limit - position);
            limit -= position;
            position = 0;
        } else if (limit == MAX_LINE_BYTES) {
            throw http.malformed("a line of more than " + MAX_LINE_BYTES + " bytes");
        } else if (limit == buffer.length) {
            buffer = Arrays.copyOf(buffer, Math.min(2 * limit, MAX_LINE_BYTES));
        }
        try {
            int count = body.read(buffer, limit, buffer.length - limit);
            limit += Math.max(count, 0);
            return count >= 0;
        } catch (IOException e) {
            EngineException failure = http.readError(e);
            if (end == null) {
                throw failure;
            }
            return false;
        }
    }

    private void onLine(int start, int to) throws EngineException {
        int from = startsWith(start, to, DATA) ? start + DATA.length : start;
        while (from < to && (buffer[from] == ' ' || buffer[from] == '\r')) {
            from++;
        }
        if (from == to) {
            return;
        }
        if (buffer[from] == '{') {
            onEvent(http.parse(buffer, from, to - from));
        } else if (startsWith(from, to, DONE)) {
            finished = true;
        } else if (startsWith(from, to, ERROR)) { // llama-server before October 2025
            throw eventError(http.parse(buffer, from + ERROR.length, to - from - ERROR.length));
        } else if (!IGNORED_LINE.matcher(new String(buffer, start, to - start, UTF_8)).matches()) {
            throw http.malformed("something other than a stream of JSON events");
        }
    }

    private void onEvent(JsonNode event) throws EngineException {
        if (event.hasNonNull("error")) {
            throw eventError(event.path("error"));
        }
        end = decoder.decode(event, chunks).orElse(end);
    }

    private EngineException eventError(JsonNode error) {
        return http.statusError(error.path("code").asInt(500), error.toString());
    }

    private boolean startsWith(int from, int to, byte[] prefix) {
        return to - from >= prefix.length
                && Arrays.equals(buffer, from, from + prefix.length, prefix, 0, prefix.length);
    }

    @Override
    public End end() {
        return Objects.requireNonNull(end, "the completion has not ended");
    }

    @Override
    public void close() {
        EngineHttp.disconnect(body);
    }
}
