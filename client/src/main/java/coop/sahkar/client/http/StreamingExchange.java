package coop.sahkar.client.http;

import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Answer;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.AnswerThreads;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.TimedQueue;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.io.InputStream;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One request and its answer. A virtual thread of its own reads from the service and waits while
 * the reader of the answer is behind; cancelling interrupts it, which closes the exchange.
 */
final class StreamingExchange implements Answer {
    private static final System.Logger LOG = System.getLogger(StreamingExchange.class.getName());

    private static final AnswerEvent CANCELLED =
            new AnswerEvent.Failed(
                    Failure.of(FailureKind.CANCELLED, "The generation was cancelled."));

    private final HttpClient client;
    private final HttpRequest request;
    private final String service;
    private final Dialect.ResponseParser reading;
    private final Time time;
    private final TimedQueue<AnswerEvent> events;
    private final Thread thread;
    private final Consumer<StreamingExchange> whenOver;
    private volatile @Nullable InputStream body;
    private volatile boolean cancelled;
    private boolean over;

    /**
     * @param whenOver told when the exchange has ended, in whatever way
     */
    StreamingExchange(
            HttpClient client,
            HttpRequest request,
            String service,
            Dialect.ResponseParser reading,
            Time time,
            Consumer<StreamingExchange> whenOver) {
        this.whenOver = whenOver;
        this.client = client;
        this.request = request;
        this.service = service;
        this.reading = reading;
        this.time = time;
        this.events = new TimedQueue<>(ResponseLimits.MAX_WAITING_EVENTS, time);
        this.thread = AnswerThreads.thread("sahkar-http", this::run);
    }

    StreamingExchange start() {
        thread.start();
        return this;
    }

    @Override
    public AnswerEvent take(Duration longest) throws InterruptedException {
        AnswerEvent event = cancelled ? CANCELLED : events.poll(longest);
        if (cancelled) {
            return CANCELLED;
        }
        return event == null ? new AnswerEvent.Silence() : event;
    }

    @Override
    public void cancel() {
        cancelled = true;
        // Wakes a reader that waits; one who comes later looks at the flag.
        events.offer(CANCELLED);
        thread.interrupt();
        InputStream open = body;
        if (open != null) {
            // Before Java 21 who reads from it does not hear an interrupt.
            close(open);
        }
    }

    private static void close(InputStream open) {
        try {
            open.close();
        } catch (IOException e) {
            LOG.log(System.Logger.Level.DEBUG, "a cancelled answer does not close", e);
        }
    }

    private void run() {
        try {
            HttpResponse<InputStream> response =
                    client.send(request, HttpResponse.BodyHandlers.ofInputStream());
            try (InputStream open = response.body()) {
                body = open;
                if (!cancelled) {
                    read(response, open);
                }
            }
        } catch (MalformedResponseException e) {
            fail(Failure.of(FailureKind.BROKEN, "%s %s.".formatted(service, e.getMessage()), e));
        } catch (HttpConnectTimeoutException e) {
            fail(
                    Failure.of(
                            FailureKind.NETWORK,
                            "%s cannot be reached in time; check the address.".formatted(service),
                            e));
        } catch (IOException e) {
            fail(
                    Failure.of(
                            FailureKind.NETWORK,
                            "The connection to %s failed (%s); check the address and the network."
                                    .formatted(service, reason(e)),
                            e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            fail(Failure.of(FailureKind.BROKEN, "%s: %s".formatted(service, e), e));
            throw e;
        } finally {
            whenOver.accept(this);
        }
    }

    private static String reason(IOException e) {
        String said = e.getMessage();
        return said == null ? e.getClass().getSimpleName() : ErrorResponses.quoted(said);
    }

    private void read(HttpResponse<InputStream> response, InputStream body)
            throws IOException, InterruptedException, MalformedResponseException {
        var header = response.headers();
        if (response.statusCode() != 200) {
            String said =
                    new String(
                            body.readNBytes(ResponseLimits.MAX_ERROR_BYTES),
                            StandardCharsets.UTF_8);
            fail(
                    ErrorResponses.of(
                            service, response.statusCode(), header::firstValue, said, time.now()));
            return;
        }
        put(new AnswerEvent.Alive());
        var rest = RetryDelays.used(header::firstValue, time.now());
        if (rest.isPresent()) {
            put(new AnswerEvent.Exhausted(rest.get()));
        }
        String type = header.firstValue("content-type").orElse("").toLowerCase(Locale.ROOT);
        if (type.startsWith("application/json")) {
            putAll(reading.whole(whole(body)));
        } else if (type.isEmpty() || type.startsWith("text/event-stream")) {
            stream(body);
        } else {
            throw new MalformedResponseException(
                    "answered with %s, which is no answer; check the base URL"
                            .formatted(ErrorResponses.quoted(type)));
        }
    }

    private void stream(InputStream body)
            throws IOException, InterruptedException, MalformedResponseException {
        SseReader sse = new SseReader(new BoundedLineReader(body));
        while (!over) {
            SseReader.Frame frame = sse.next();
            if (frame == null) {
                putAll(reading.end());
                return;
            }
            if (frame instanceof SseReader.Frame.Event event) {
                putAll(reading.event(event.name(), event.data()));
            } else {
                put(new AnswerEvent.Alive());
            }
        }
    }

    static Json whole(InputStream body) throws IOException, MalformedResponseException {
        byte[] bytes = body.readNBytes(ResponseLimits.MAX_BODY_BYTES + 1);
        if (bytes.length > ResponseLimits.MAX_BODY_BYTES) {
            throw new MalformedResponseException(
                    "sent more than %s bytes in one piece"
                            .formatted(ResponseLimits.MAX_BODY_BYTES));
        }
        return Json.parse(new String(bytes, StandardCharsets.UTF_8))
                .orElseThrow(() -> new MalformedResponseException("sent what is no JSON"));
    }

    private void putAll(List<AnswerEvent> all) throws InterruptedException {
        for (AnswerEvent event : all) {
            put(event);
        }
    }

    private void put(AnswerEvent event) throws InterruptedException {
        if (over || cancelled) {
            return;
        }
        over = event instanceof AnswerEvent.Finished || event instanceof AnswerEvent.Failed;
        events.put(event);
    }

    private void fail(Failure failure) {
        try {
            put(new AnswerEvent.Failed(failure));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
