package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import com.linecorp.armeria.common.stream.ClosedStreamException;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Started;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A non-streaming completion. Buffers its choices, up to a size limit, and responds when all have
 * finished. A failure of one choice ends all of them.
 *
 * <p>Clients and proxies close idle connections. So after {@link
 * GatewayLimits#BUFFERED_HEADERS_MILLIS} the response starts with status 200, and whitespace, which
 * JSON parsers skip, precedes the body. A later error cannot change the status, so a request that
 * is neither queued nor running, and so is about to fail, sends nothing. SDKs would return a
 * complete body as a result, so a late error is written without its last byte and then aborted.
 */
final class BufferedCompletion {
    private final CompletableFuture<HttpResponse> result = new CompletableFuture<>();
    private final HttpResponse response = HttpResponse.of(result);
    private final Time time;
    private final int pingMillis;
    private final CompletionHeaders headers;
    private final RunGroup runs = new RunGroup();

    // The fields below are guarded by this.
    private final ApiFormat format;
    private final List<ChoiceListener> choices = new ArrayList<>();
    private @Nullable Finished total;
    private long sizeBytes;
    private int openChoices;
    private boolean done;
    private long nextPingMillis;

    /** The body of a response that has started before it was complete. */
    private @Nullable HttpResponseWriter earlyBody;

    BufferedCompletion(
            ApiFormat format, GatewayTimeouts timeouts, CompletionHeaders headers, Time time) {
        this.time = time;
        this.pingMillis = timeouts.pingMillis();
        this.nextPingMillis =
                time.monotonicMillis() + time.stretch(GatewayLimits.BUFFERED_HEADERS_MILLIS);
        this.format = format;
        this.headers = headers;
        var _ =
                response.whenComplete()
                        .exceptionally(_ -> {
                            cancelAll();
                            return null;
                        });
    }

    RunGroup runs() {
        return runs;
    }

    HttpResponse response() {
        return response;
    }

    /** Adds the listener of the next choice. All must be added before the first run starts. */
    synchronized GenerationListener addChoiceListener() {
        ChoiceListener choice = new ChoiceListener();
        choices.add(choice);
        openChoices++;
        return choice;
    }

    private final class ChoiceListener extends RunGroup.RunListener {
        private final List<Delta> deltas = new ArrayList<>();
        private @Nullable Finished finished;
        private boolean started;

        ChoiceListener() {
            super(runs);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            switch (event.getEventCase()) {
                case STARTED -> {
                    started = true;
                    handleStarted(event.getStarted());
                }
                case DELTA -> {
                    if (!append(deltas, event.getDelta())) {
                        fail(tooLarge());
                        return;
                    }
                }
                case FINISHED -> {
                    finished = event.getFinished();
                    finish(event.getFinished());
                    return;
                }
                case FAILED -> {
                    fail(Wire.fromWire(event.getFailed().getProblem()));
                    return;
                }
                case REROUTED -> handleRerouted(event.getRerouted());
                case PREFILLED, LEAVING, EVENT_NOT_SET -> {}
            }
            onWaiting(0, "");
            requestNext();
        }

        @Override
        public void onWaiting(long millis, String reason) {
            if (isPingDue() && (started || isQueued())) {
                ping();
            }
        }

        ApiFormat.Choice toChoice() {
            return new ApiFormat.Choice(
                    deltas, finished == null ? Finished.getDefaultInstance() : finished);
        }
    }

    private static Problem tooLarge() {
        return Problem.of(
                Problem.Kind.INTERNAL,
                "The response is too large to send in one piece; use streaming.");
    }

    private void cancelAll() {
        synchronized (this) {
            done = true;
        }
        runs.cancel();
    }

    private synchronized void handleRerouted(Rerouted rerouted) {
        headers.onRerouted(rerouted);
    }

    private synchronized void handleStarted(Started started) {
        format.onStarted(started);
        headers.onStarted(started);
    }

    private synchronized boolean append(List<Delta> deltas, Delta delta) {
        sizeBytes += delta.getSerializedSize();
        deltas.add(delta);
        return sizeBytes <= GatewayLimits.MAX_RESPONSE_BYTES;
    }

    private synchronized boolean isPingDue() {
        return time.monotonicMillis() - nextPingMillis >= 0;
    }

    private synchronized void ping() {
        if (done) {
            return;
        }
        nextPingMillis = time.monotonicMillis() + pingMillis;
        if (earlyBody == null) {
            earlyBody = HttpResponse.streaming();
            earlyBody.write(successHeaders().set("x-accel-buffering", "no").build());
            result.complete(earlyBody);
        }
        var _ = earlyBody.tryWrite(HttpData.ofUtf8("\n"));
    }

    private ResponseHeadersBuilder successHeaders() {
        ResponseHeadersBuilder builder =
                ResponseHeaders.builder(200).contentType(MediaType.JSON_UTF_8);
        headers.addTo(builder);
        return builder;
    }

    private void fail(Problem problem) {
        synchronized (this) {
            if (!done) {
                done = true;
                HttpResponse error = format.errorResponse(problem);
                HttpResponseWriter body = earlyBody;
                if (body == null) {
                    result.complete(error);
                } else {
                    var _ = error.aggregate().thenAccept(whole -> abort(body, whole.content()));
                }
            }
        }
        cancelAll();
    }

    /**
     * The JSON stays unclosed, because some parsers stop reading at its end, and some proxies
     * complete an aborted response.
     */
    private static void abort(HttpResponseWriter body, HttpData error) {
        var _ = body.tryWrite(HttpData.wrap(error.array(), 0, error.length() - 1));
        body.close(ClosedStreamException.get());
    }

    private synchronized void finish(Finished finished) {
        total = format.sumUsage(total, finished);
        openChoices--;
        if (openChoices > 0 || done) {
            return;
        }
        HttpData json =
                format.responseBody(choices.stream().map(ChoiceListener::toChoice).toList(), total);
        done = true;
        if (earlyBody == null) {
            ResponseHeadersBuilder builder = successHeaders();
            headers.addFinal(builder, finished);
            result.complete(HttpResponse.of(builder.build(), json));
        } else {
            var _ = earlyBody.tryWrite(json);
            earlyBody.close();
        }
    }
}
