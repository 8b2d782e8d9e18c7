package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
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
import org.jspecify.annotations.Nullable;

/**
 * A non-streaming completion. Buffers its choices, up to a size limit, and responds when all have
 * finished. A failure of one choice ends all of them.
 */
final class BufferedCompletion {
    private final KeepAliveResponse reply;
    private final CompletionHeaders headers;
    private final RunGroup runs = new RunGroup();

    // The fields below are guarded by this.
    private final ApiFormat format;
    private final List<ChoiceListener> choices = new ArrayList<>();
    private @Nullable Finished total;
    private long sizeBytes;
    private int openChoices;
    private boolean done;

    BufferedCompletion(
            ApiFormat format, GatewayTimeouts timeouts, CompletionHeaders headers, Time time) {
        this.reply = new KeepAliveResponse(time, timeouts.pingMillis());
        this.format = format;
        this.headers = headers;
        var _ =
                reply.response()
                        .whenComplete()
                        .exceptionally(_ -> {
                            cancelAll();
                            return null;
                        });
    }

    RunGroup runs() {
        return runs;
    }

    HttpResponse response() {
        return reply.response();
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
            reply.pingIfDue(() -> started || isQueued(), BufferedCompletion.this::addHeaders);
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
        format.onStarted(CompletionHeaders.withServedModel(started));
        headers.onStarted(started);
    }

    private synchronized boolean append(List<Delta> deltas, Delta delta) {
        sizeBytes += delta.getSerializedSize();
        deltas.add(delta);
        return sizeBytes <= GatewayLimits.MAX_RESPONSE_BYTES;
    }

    private synchronized void addHeaders(ResponseHeadersBuilder builder) {
        headers.addTo(builder);
    }

    private void fail(Problem problem) {
        synchronized (this) {
            if (!done) {
                done = true;
                reply.complete(format.errorResponse(problem));
            }
        }
        cancelAll();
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
        ResponseHeadersBuilder builder = KeepAliveResponse.successHeaders();
        headers.addTo(builder);
        headers.addFinal(builder, finished);
        reply.complete(HttpResponse.of(builder.build(), headers.withEngine(json)));
    }
}
