package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpObject;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Started;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * An answer as a stream of one or more choices. The next event of a choice is asked for when the
 * reader's connection has taken the last one. The response's headers wait for the first head's
 * first sign, so that a refusal still gets its own HTTP status, but not for long: then comments
 * keep the reader company. What goes wrong with one choice ends all.
 */
final class StreamedCompletion {
    private final HttpResponseWriter response = HttpResponse.streaming();
    private final GatewayTimeouts patience;
    private final Time time;
    private final CompletionHeaders headers;
    private final RunGroup runs = new RunGroup();

    // All below: guarded by this.
    private final ApiFormat format;
    private final int choices;
    private @Nullable Finished total;
    private int finished;
    private boolean headersSent;
    private boolean opened;
    private boolean over;
    private long writtenNanos;

    StreamedCompletion(
            ApiFormat format,
            int choices,
            GatewayTimeouts patience,
            CompletionHeaders headers,
            Time time) {
        this.time = time;
        this.writtenNanos = time.nanoTime();
        this.format = format;
        this.choices = choices;
        this.patience = patience;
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

    /** The response to give to the reader. */
    HttpResponse response() {
        return response;
    }

    /** Hears of one choice. */
    GenerationListener choice(int index) {
        return new ChoiceListener(index);
    }

    private final class ChoiceListener extends RunGroup.RunListener {
        private final int index;

        ChoiceListener(int index) {
            super(runs);
            this.index = index;
        }

        @Override
        public void begun(GenerationRun begun) {
            begins(begun);
            super.begun(begun);
        }

        @Override
        public void event(GenerationEvent event) {
            boolean more =
                    switch (event.getEventCase()) {
                        case STARTED -> started(event.getStarted()) && tell(event);
                        case DELTA -> {
                            boolean written = piece(index, event.getDelta());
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
                        case REROUTED -> rerouted(event.getRerouted()) && tell(event);
                        case PREFILLED -> tell(event);
                        case LEAVING, EVENT_NOT_SET -> true;
                    };
            if (more) {
                var _ = response.whenConsumed().thenRun(this::next);
            }
        }

        @Override
        public void waiting(long millis, String why) {
            keepCompany(millis, why);
        }
    }

    private void cancelAll() {
        synchronized (this) {
            over = true;
        }
        runs.cancel();
    }

    private synchronized void begins(GenerationRun run) {
        format.begun(run);
    }

    /** What happens beside the text, for a reader who wants to know. */
    private synchronized boolean tell(GenerationEvent event) {
        if (opened && !over) {
            format.news(event).forEach(this::write);
        }
        breakSilence("");
        return true;
    }

    private synchronized boolean started(Started started) {
        format.started(started);
        headers.started(started);
        open();
        return true;
    }

    private synchronized boolean piece(int index, Delta delta) {
        if (!over) {
            open();
            format.piece(index, delta).forEach(this::write);
        }
        return sound();
    }

    private synchronized boolean rerouted(Rerouted rerouted) {
        if (rerouted.hasResume()) {
            format.goesOnFrom(rerouted.getResume());
        }
        return true;
    }

    /** Whether it can be written on; its reader is told if not. */
    private boolean sound() {
        Problem wrong = format.fault();
        if (wrong != null) {
            fail(wrong);
        }
        return wrong == null;
    }

    private synchronized void keepCompany(long millis, String why) {
        if (over) {
            return;
        }
        if (!headersSent && millis >= patience.headersMillis()) {
            sendHeaders();
        }
        breakSilence(why);
    }

    /** Readers and proxies hang up on silence, also while a head reads a long prompt. */
    private void breakSilence(String why) {
        long silent = TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - writtenNanos);
        HttpData ping =
                headersSent && !over && silent >= patience.pingMillis() ? format.ping(why) : null;
        if (ping != null) {
            write(ping);
        }
    }

    private void sendHeaders() {
        if (headersSent || over) {
            return;
        }
        headersSent = true;
        ResponseHeadersBuilder builder =
                ResponseHeaders.builder(200)
                        .contentType(format.streamType())
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-cache")
                        .set("x-accel-buffering", "no");
        headers.addTo(builder);
        write(builder.build());
    }

    /** The first events tell of the head that answers, so they wait for it. */
    private void open() {
        sendHeaders();
        if (opened || over) {
            return;
        }
        opened = true;
        for (int index = 0; index < choices; index++) {
            format.opening(index).forEach(this::write);
        }
    }

    private synchronized boolean finish(int index, Finished end) {
        if (over) {
            return false;
        }
        open();
        format.ended(index, end).forEach(this::write);
        if (!sound()) {
            return false;
        }
        Finished all = format.together(total, end);
        total = all;
        finished++;
        if (finished == choices) {
            over = true;
            format.closing(all).forEach(this::write);
            response.close();
        }
        return false;
    }

    /** A reader that takes nothing gets no last words: they would wait in memory for ever. */
    private synchronized void fail(Problem problem) {
        if (over) {
            return;
        }
        over = true;
        if (problem.kind() == Problem.Kind.CANCELLED) {
            response.abort();
        } else if (headersSent) {
            write(format.broken(problem));
            response.close();
        } else {
            var _ =
                    format.refused(problem)
                            .aggregate()
                            .thenAccept(whole -> {
                                write(whole.headers());
                                write(whole.content());
                                response.close();
                            });
        }
    }

    /** A write after the reader is gone is lost; the runs hear of it through the response. */
    private void write(HttpObject object) {
        writtenNanos = time.nanoTime();
        var _ = response.tryWrite(object);
    }
}
