package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpObject;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.gateway.page.AddressRedactor;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.Prefilled;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Started;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Streams a completion with one or more choices.
 *
 * <p>A choice's next event is requested only after the client's connection has consumed the
 * previous one. The response headers wait briefly for the first event from a head, so that a
 * rejection still gets its own HTTP status; after that delay they are sent and pings keep the
 * connection alive. A failure of one choice ends all of them.
 */
final class StreamedCompletion {
    private final HttpResponseWriter response = HttpResponse.streaming();
    private final GatewayTimeouts timeouts;
    private final Time time;
    private final CompletionHeaders headers;
    private final RunGroup runs = new RunGroup();

    // The fields below are guarded by this.
    private final ApiFormat format;
    private final int choices;
    private @Nullable Finished total;
    private int finishedChoices;
    private boolean headersSent;
    private boolean opened;
    private boolean done;
    private long lastWriteNanos;
    private int promptTokens;

    /** The prefill or replay position for pings; empty if the format reports it by itself. */
    private String progress = "";

    StreamedCompletion(
            ApiFormat format,
            int choices,
            GatewayTimeouts timeouts,
            CompletionHeaders headers,
            Time time) {
        this.time = time;
        this.lastWriteNanos = time.nanoTime();
        this.format = format;
        this.choices = choices;
        this.timeouts = timeouts;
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

    GenerationListener choiceListener(int index) {
        return new ChoiceListener(index);
    }

    private final class ChoiceListener extends RunGroup.RunListener {
        private final int index;

        ChoiceListener(int index) {
            super(runs);
            this.index = index;
        }

        @Override
        public void onBegin(GenerationRun run) {
            handleRunBegin(run);
            super.onBegin(run);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            boolean wantsMore =
                    switch (event.getEventCase()) {
                        case STARTED -> handleStarted(event.getStarted()) && writeProgress(event);
                        case DELTA -> {
                            boolean written = writeDelta(index, event.getDelta());
                            if (!written) {
                                cancelAll();
                            }
                            yield written;
                        }
                        case FINISHED -> finish(index, event.getFinished());
                        case FAILED -> {
                            fail(Wire.fromWire(event.getFailed().getProblem()));
                            cancelAll();
                            yield false;
                        }
                        case REROUTED ->
                                handleRerouted(event.getRerouted()) && writeProgress(event);
                        case PREFILLED -> writeProgress(event);
                        case LEAVING, EVENT_NOT_SET -> true;
                    };
            if (wantsMore) {
                var _ = response.whenConsumed().thenRun(this::requestNext);
            }
        }

        @Override
        public void onWaiting(long millis, String reason) {
            keepAlive(millis, AddressRedactor.redact(reason));
        }
    }

    private void cancelAll() {
        synchronized (this) {
            done = true;
        }
        runs.cancel();
    }

    private synchronized void handleRunBegin(GenerationRun run) {
        format.onRunBegin(run);
    }

    /** Writes progress events if the client asked for them. */
    private synchronized boolean writeProgress(GenerationEvent event) {
        if (opened && !done) {
            List<HttpData> events = format.progressEvents(event);
            events.forEach(this::write);
            progress =
                    events.isEmpty() && event.hasPrefilled() ? describe(event.getPrefilled()) : "";
        }
        pingIfIdle("");
        return true;
    }

    private String describe(Prefilled prefilled) {
        Heartbeat beat = prefilled.getHeartbeat();
        return "computed %d of %d tokens"
                .formatted(
                        prefilled.hasHeartbeat() ? beat.getPosition() : prefilled.getPositions(),
                        prefilled.hasHeartbeat() ? beat.getTarget() : promptTokens);
    }

    private synchronized boolean handleStarted(Started started) {
        format.onStarted(CompletionHeaders.withServedModel(started));
        headers.onStarted(started);
        promptTokens = started.getPromptTokens();
        openStream();
        return true;
    }

    private synchronized boolean writeDelta(int index, Delta delta) {
        if (!done) {
            openStream();
            format.deltaEvents(index, delta).forEach(this::write);
            progress = "";
            pingIfIdle(""); // the text of a tool call is held back until it is complete
        }
        return checkFormatError();
    }

    private synchronized boolean handleRerouted(Rerouted rerouted) {
        headers.onRerouted(rerouted);
        if (rerouted.hasResume()) {
            format.onResumePoint(rerouted.getResume());
        }
        return true;
    }

    /** Returns true if the format can continue; otherwise reports its error to the client. */
    private boolean checkFormatError() {
        Problem error = format.error();
        if (error != null) {
            fail(error);
        }
        return error == null;
    }

    private synchronized void keepAlive(long millis, String reason) {
        if (done) {
            return;
        }
        if (!headersSent && millis >= timeouts.headersMillis()) {
            sendHeaders();
        }
        pingIfIdle(reason);
    }

    /** Clients and proxies close idle connections, even during a long prefill. */
    private void pingIfIdle(String reason) {
        long idleMillis = TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - lastWriteNanos);
        HttpData ping =
                headersSent && !done && idleMillis >= timeouts.pingMillis()
                        ? format.ping(reason.isEmpty() ? progress : reason)
                        : null;
        if (ping != null) {
            write(ping);
        }
    }

    private void sendHeaders() {
        if (headersSent || done) {
            return;
        }
        headersSent = true;
        ResponseHeadersBuilder builder =
                ResponseHeaders.builder(200)
                        .contentType(format.streamContentType())
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-cache")
                        .set("x-accel-buffering", "no");
        headers.addTo(builder);
        write(builder.build());
    }

    /** Writes the start events, which depend on the head's first event and so must wait for it. */
    private void openStream() {
        sendHeaders();
        if (opened || done) {
            return;
        }
        opened = true;
        for (int index = 0; index < choices; index++) {
            format.startEvents(index).forEach(this::write);
        }
    }

    private synchronized boolean finish(int index, Finished finished) {
        if (done) {
            return false;
        }
        openStream();
        List<HttpData> events = format.finishEvents(index, finished);
        for (int i = 0; i < events.size(); i++) {
            write(i == events.size() - 1 ? headers.withEngine(events.get(i)) : events.get(i));
        }
        if (!checkFormatError()) {
            return false;
        }
        Finished sum = format.sumUsage(total, finished);
        total = sum;
        finishedChoices++;
        if (finishedChoices == choices) {
            done = true;
            format.endEvents(sum).forEach(this::write);
            response.close();
        }
        return false;
    }

    /** A stalled client gets no error event, because it would stay buffered forever. */
    private synchronized void fail(Problem problem) {
        if (done) {
            return;
        }
        done = true;
        if (problem.kind() == Problem.Kind.CANCELLED) {
            response.abort();
        } else if (headersSent) {
            write(format.errorEvent(problem));
            response.close();
        } else {
            var _ =
                    format.errorResponse(problem)
                            .aggregate()
                            .thenAccept(aggregated -> {
                                write(aggregated.headers());
                                write(aggregated.content());
                                response.close();
                            });
        }
    }

    /** Writes after a disconnect are dropped; the response's completion cancels the runs. */
    private void write(HttpObject object) {
        lastWriteNanos = time.nanoTime();
        var _ = response.tryWrite(object);
    }
}
