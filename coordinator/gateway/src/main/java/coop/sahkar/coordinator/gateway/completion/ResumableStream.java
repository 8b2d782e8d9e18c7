package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpObject;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.ResponseHeaders;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import java.util.ArrayDeque;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscriber;
import org.reactivestreams.Subscription;

/**
 * An event stream that outlives its client's connection. Each event gets an id, and the latest
 * events are buffered up to a byte limit, so that a reconnecting client receives what it missed.
 * Without a client, the stream continues until the buffer is full and then pauses. Thread-safe.
 */
final class ResumableStream implements Subscriber<HttpObject> {
    private static final String ID_PREFIX = "id: ";

    private record BufferedEvent(long number, HttpData event) {}

    private final String id;
    private final Runnable onClientDisconnected;
    private final Runnable onDone;

    // The fields below are guarded by this.
    private final Queue<BufferedEvent> buffer = new ArrayDeque<>();
    private @Nullable Subscription source;
    private @Nullable ResponseHeaders headers;
    private @Nullable HttpResponseWriter client;
    private long bufferedBytes;
    private long eventCount;
    private long lastDropped;
    private boolean requestPending;
    private boolean done;

    /**
     * Creates a stream without a client.
     *
     * @param id the prefix of its event ids
     * @param onClientDisconnected runs when the client disconnects before the end
     * @param onDone runs after the last event has arrived
     */
    ResumableStream(String id, Runnable onClientDisconnected, Runnable onDone) {
        this.id = id;
        this.onClientDisconnected = onClientDisconnected;
        this.onDone = onDone;
    }

    /**
     * Attaches a client, and disconnects the previous one.
     *
     * @param lastSeen the number of the last event that the client received; 0 for none
     * @return null if the events after that one are no longer buffered
     */
    @Nullable HttpResponse attach(long lastSeen) {
        HttpResponseWriter writer = HttpResponse.streaming();
        HttpResponseWriter previous;
        synchronized (this) {
            if (lastSeen < lastDropped || lastSeen > eventCount) {
                return null;
            }
            previous = client;
            client = writer;
            replay(writer, lastSeen);
        }
        var _ =
                writer.whenComplete()
                        .exceptionally(_ -> {
                            onDisconnect(writer);
                            return null;
                        });
        if (previous != null) {
            previous.abort();
        }
        return writer;
    }

    private void replay(HttpResponseWriter writer, long lastSeen) {
        if (headers != null) {
            var _ = writer.tryWrite(headers);
        }
        for (BufferedEvent buffered : buffer) {
            if (buffered.number() > lastSeen) {
                var _ = writer.tryWrite(buffered.event());
            }
        }
        if (done) {
            writer.close();
        } else {
            requestWhenConsumed(writer);
        }
    }

    /** Cancels the source because no client came back. */
    void cancel() {
        Subscription subscription;
        synchronized (this) {
            subscription = source;
        }
        if (subscription != null) {
            subscription.cancel();
        }
    }

    /** True if the stream is unfinished and has no client. */
    synchronized boolean isAbandoned() {
        return client == null && !done;
    }

    private void onDisconnect(HttpResponseWriter writer) {
        synchronized (this) {
            if (done || client == null || !client.equals(writer)) {
                return;
            }
            client = null;
            requestNext();
        }
        onClientDisconnected.run();
    }

    @Override
    public synchronized void onSubscribe(Subscription subscription) {
        source = subscription;
        requestNext();
    }

    @Override
    public synchronized void onNext(HttpObject object) {
        requestPending = false;
        HttpObject forwarded = object;
        if (object instanceof ResponseHeaders responseHeaders) {
            headers = responseHeaders;
        } else if (object instanceof HttpData data) {
            forwarded = bufferEvent(data);
        }
        HttpResponseWriter writer = client;
        if (writer == null) {
            requestNext();
        } else {
            var _ = writer.tryWrite(forwarded);
            requestWhenConsumed(writer);
        }
    }

    /**
     * Numbers and buffers an event; SSE comments pass through. An existing id is appended to the
     * new one.
     */
    private HttpData bufferEvent(HttpData event) {
        String text = event.toStringUtf8();
        boolean hasId = text.startsWith(ID_PREFIX);
        if (!hasId && !text.startsWith("data: ")) {
            return event;
        }
        eventCount++;
        String suffix = hasId ? "." + text.substring(ID_PREFIX.length()) : "\n" + text;
        HttpData withId = HttpData.ofUtf8("%s%s.%d%s".formatted(ID_PREFIX, id, eventCount, suffix));
        buffer.add(new BufferedEvent(eventCount, withId));
        bufferedBytes += withId.length();
        while (bufferedBytes > GatewayLimits.MAX_STREAM_BUFFER_BYTES && client != null) {
            BufferedEvent oldest = buffer.remove();
            bufferedBytes -= oldest.event().length();
            lastDropped = oldest.number();
        }
        return withId;
    }

    @Override
    public void onError(Throwable failure) {
        end();
    }

    @Override
    public void onComplete() {
        end();
    }

    private void end() {
        synchronized (this) {
            done = true;
            if (client != null) {
                client.close();
            }
        }
        onDone.run();
    }

    private void requestWhenConsumed(HttpResponseWriter writer) {
        var _ = writer.whenConsumed().thenRun(this::requestNext);
    }

    private void requestNext() {
        Subscription subscription;
        synchronized (this) {
            boolean full = client == null && bufferedBytes > GatewayLimits.MAX_STREAM_BUFFER_BYTES;
            if (source == null || requestPending || full) {
                return;
            }
            requestPending = true;
            subscription = source;
        }
        subscription.request(1);
    }
}
