package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.AggregatedHttpResponse;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import com.linecorp.armeria.common.stream.ClosedStreamException;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A JSON response that may take long. Thread-safe.
 *
 * <p>Clients and proxies close idle connections. So after {@link
 * GatewayLimits#BUFFERED_HEADERS_MILLIS} the response starts with status 200, and whitespace, which
 * JSON parsers skip, precedes the body. A later error cannot change the status. SDKs would return a
 * complete body as a result, so the error is written without its last byte and then aborted.
 */
final class KeepAliveResponse {
    private static final long TICK_MILLIS = 1_000;

    private final CompletableFuture<HttpResponse> result = new CompletableFuture<>();
    private final HttpResponse response = HttpResponse.of(result);
    private final Time time;
    private final int pingMillis;
    private long nextPingMillis;
    private boolean done;

    /** The body of a response that has started before it was complete. */
    private @Nullable HttpResponseWriter earlyBody;

    KeepAliveResponse(Time time, int pingMillis) {
        this.time = time;
        this.pingMillis = pingMillis;
        this.nextPingMillis =
                time.monotonicMillis() + time.stretch(GatewayLimits.BUFFERED_HEADERS_MILLIS);
    }

    /** Returns a response that is kept alive until another one is complete. */
    static HttpResponse of(HttpResponse slow, GenerationRunner runner) {
        KeepAliveResponse kept =
                new KeepAliveResponse(runner.time(), runner.timeouts().pingMillis());
        Future<?> ticks =
                runner.timer()
                        .scheduleWithFixedDelay(
                                () -> kept.pingIfDue(() -> true, _ -> {}),
                                TICK_MILLIS,
                                TICK_MILLIS,
                                TimeUnit.MILLISECONDS);
        var _ =
                kept.response
                        .whenComplete()
                        .whenComplete((_, _) -> {
                            ticks.cancel(false);
                            slow.abort();
                        });
        var _ =
                slow.aggregate()
                        .whenComplete((whole, failure) -> {
                            if (failure == null) {
                                kept.complete(whole.toHttpResponse());
                            } else {
                                kept.response.abort(failure);
                            }
                        });
        return kept.response;
    }

    HttpResponse response() {
        return response;
    }

    /**
     * Sends whitespace if the connection has been idle for long.
     *
     * @param maySucceed false for a request that is about to fail, whose status is worth the wait
     * @param headers adds the headers that are known by now
     */
    void pingIfDue(BooleanSupplier maySucceed, Consumer<ResponseHeadersBuilder> headers) {
        if (isPingDue() && maySucceed.getAsBoolean()) {
            ResponseHeadersBuilder builder = successHeaders().set("x-accel-buffering", "no");
            headers.accept(builder);
            ping(builder.build());
        }
    }

    static ResponseHeadersBuilder successHeaders() {
        return ResponseHeaders.builder(200).contentType(MediaType.JSON_UTF_8);
    }

    private synchronized boolean isPingDue() {
        return time.monotonicMillis() - nextPingMillis >= 0;
    }

    private synchronized void ping(ResponseHeaders headers) {
        if (done) {
            return;
        }
        nextPingMillis = time.monotonicMillis() + pingMillis;
        if (earlyBody == null) {
            earlyBody = HttpResponse.streaming();
            earlyBody.write(headers);
            result.complete(earlyBody);
        }
        var _ = earlyBody.tryWrite(HttpData.ofUtf8("\n"));
    }

    /** Sends the result or the error. Call once. */
    synchronized void complete(HttpResponse outcome) {
        done = true;
        HttpResponseWriter body = earlyBody;
        if (body == null) {
            result.complete(outcome);
        } else {
            var _ = outcome.aggregate().thenAccept(whole -> append(body, whole));
        }
    }

    /**
     * An error's JSON stays unclosed, because some parsers stop reading at its end, and some
     * proxies complete an aborted response.
     */
    private static void append(HttpResponseWriter body, AggregatedHttpResponse outcome) {
        HttpData json = outcome.content();
        if (outcome.status().isSuccess()) {
            var _ = body.tryWrite(json);
            body.close();
        } else {
            var _ = body.tryWrite(HttpData.wrap(json.array(), 0, json.length() - 1));
            body.close(ClosedStreamException.get());
        }
    }
}
