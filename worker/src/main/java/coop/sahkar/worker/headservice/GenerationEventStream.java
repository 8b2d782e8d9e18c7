package coop.sahkar.worker.headservice;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.TokenChances;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.head.GenerationSink;
import coop.sahkar.worker.stage.TokenLogprob;
import io.grpc.stub.ServerCallStreamObserver;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Streams one generation's events to the gRPC caller without blocking the engine thread. While the
 * caller is slow, events are merged into one prefill report and one delta, whose size is bounded by
 * the session's positions.
 */
final class GenerationEventStream implements GenerationSink {
    private final ServerCallStreamObserver<GenerationEvent> call;
    private final IntFunction<byte[]> pieces;
    private final AtomicInteger epoch;
    private final Runnable onDone;

    // All fields below are guarded by this.
    private int prefilled;
    private boolean prefillPending;
    private @Nullable GenerationEvent heartbeat;
    private boolean sentSinceTick;
    private @Nullable GenerationEvent rerouted;
    private Delta.@Nullable Builder delta;
    private final StringBuilder text = new StringBuilder();
    private @Nullable GenerationEvent leaving;
    private @Nullable GenerationEvent finalEvent;
    private TokenChances.@Nullable Builder logprobs;
    private List<Float> embedding = List.of();
    private boolean closed;

    /**
     * Creates a stream.
     *
     * @param pieces maps a token to its bytes
     * @param epoch holds the epoch of the session's latest route
     * @param onDone run once, when the engine reports the final event
     */
    GenerationEventStream(
            ServerCallStreamObserver<GenerationEvent> call,
            IntFunction<byte[]> pieces,
            AtomicInteger epoch,
            Runnable onDone) {
        this.call = call;
        this.pieces = pieces;
        this.epoch = epoch;
        this.onDone = onDone;
    }

    /** Sends pending events while the transport is ready. */
    synchronized void drain() {
        while (!closed && !call.isCancelled() && call.isReady()) {
            GenerationEvent next = pollEvent();
            if (next == null) {
                return;
            }
            call.onNext(next);
            sentSinceTick = true;
            heartbeat = null; // any event shows that the generation is alive
            if (next.equals(finalEvent)) {
                closed = true;
                call.onCompleted();
            }
        }
    }

    private @Nullable GenerationEvent pollEvent() {
        if (rerouted != null) {
            GenerationEvent event = rerouted;
            rerouted = null;
            return event;
        }
        if (prefillPending) {
            prefillPending = false;
            return GenerationEvents.prefilled(prefilled);
        }
        if (delta != null) {
            Delta.Builder event = delta.setText(text.toString());
            delta = null;
            text.setLength(0);
            return GenerationEvent.newBuilder().setDelta(event).build();
        }
        if (leaving != null) {
            GenerationEvent event = leaving;
            leaving = null;
            return event;
        }
        return finalEvent == null ? heartbeat : finalEvent;
    }

    /**
     * Sends the heartbeat that the engine cannot send while it computes a long batch.
     *
     * @param engineBusy whether the engine is working and within its batch's deadline
     * @return false once the stream needs no more ticks
     */
    synchronized boolean tick(boolean engineBusy) {
        if (engineBusy && !sentSinceTick) {
            onAlive(0, 0);
        }
        sentSinceTick = false;
        return finalEvent == null && !call.isCancelled();
    }

    @Override
    public synchronized void onAlive(int position, int target) {
        heartbeat = GenerationEvents.heartbeat(prefilled, position, target);
        drain();
    }

    @Override
    public synchronized void onHeadLeaving() {
        leaving = GenerationEvents.leaving();
        drain();
    }

    @Override
    public synchronized void onPrefill(int positions) {
        prefilled = positions;
        prefillPending = true;
        drain();
    }

    @Override
    public synchronized void onDelta(int position, int[] tokens, String visibleText) {
        Delta.Builder merged = delta;
        if (merged == null) {
            merged = Delta.newBuilder().setPosition(position);
            delta = merged;
        }
        for (int token : tokens) {
            merged.addTokens(token);
        }
        merged.addAllEmbedding(embedding);
        embedding = List.of();
        if (logprobs != null) {
            merged.addChances(logprobs);
            logprobs = null;
        }
        text.append(visibleText);
        drain();
    }

    @Override
    public synchronized void onEmbedding(List<Float> hiddenState) {
        embedding = hiddenState;
    }

    @Override
    public synchronized void onLogprobs(List<TokenLogprob> entries) {
        TokenChances.Builder builder = TokenChances.newBuilder();
        for (TokenLogprob entry : entries) {
            builder.addChances(
                    coop.sahkar.proto.v1.TokenChance.newBuilder()
                            .setToken(entry.token())
                            .setLogProbability(entry.logprob())
                            .setMargin(entry.margin())
                            .setPiece(ByteString.copyFrom(pieces.apply(entry.token()))));
        }
        logprobs = entries.isEmpty() ? null : builder;
    }

    @Override
    public void onFinished(GenerationEnd end) {
        sendFinal(GenerationEvents.finished(end));
    }

    @Override
    public void onRerouted(SealedTicket route, long repairMicros) {
        epoch.set(route.ticket().epoch());
        synchronized (this) {
            rerouted = GenerationEvents.rerouted(route, repairMicros);
            drain();
        }
    }

    @Override
    public void onFailed(Problem problem, String workerId) {
        sendFinal(GenerationEvents.failed(problem, workerId, false));
    }

    @Override
    public void onNoSpareRoute(Problem problem, String workerId) {
        sendFinal(GenerationEvents.failed(problem, workerId, true));
    }

    void sendFinal(GenerationEvent event) {
        onDone.run();
        synchronized (this) {
            if (finalEvent == null) {
                finalEvent = event;
                drain();
            }
        }
    }
}
