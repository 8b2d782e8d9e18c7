package coop.sahkar.deploy.lab.load;

import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.HeadProbe;
import coop.sahkar.proto.v1.HeadProbeAnswer;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.Started;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A fake head without a model. Each token's text holds its index and send time, so a client can
 * check completeness and measure latency. The prompt {@link #FLOOD} streams as fast as flow control
 * allows; any other prompt streams at a fixed rate.
 */
final class PacedHead extends HeadGrpc.HeadImplBase implements AutoCloseable {
    /** The prompt for an unthrottled, nearly endless response. */
    static final String FLOOD = "flood";

    /** The prompt for a fixed-rate response. */
    static final String PACED = "paced";

    /** Follows the index and the timestamp in each token of a flood. */
    private static final String PADDING = "x".repeat(200);

    /** More than any buffer can hold. */
    private static final int MAX_FLOOD_TOKENS = 1 << 17;

    private static final int PROMPT_TOKENS = 8;
    private static final int PACER_THREADS = 2;

    /** The progress of one flood call. */
    static final class Flood {
        private final AtomicInteger sent = new AtomicInteger();

        /** Bytes of text handed to the transport. */
        long sentBytes() {
            return (long) sent.get() * PADDING.length();
        }
    }

    private final Server server;
    private final ScheduledExecutorService pacers =
            Executors.newScheduledThreadPool(
                    PACER_THREADS, Thread.ofPlatform().daemon().name("paced-head-", 0).factory());
    private final Queue<Flood> floods = new ConcurrentLinkedQueue<>();
    private final AtomicInteger openCalls = new AtomicInteger();
    private final long intervalNanos;

    /**
     * Starts the server.
     *
     * @param tokensPerSecond the token rate of each paced response
     */
    PacedHead(int tokensPerSecond) throws IOException {
        this.intervalNanos = TimeUnit.SECONDS.toNanos(1) / tokensPerSecond;
        this.server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .permitKeepAliveTime(1, TimeUnit.SECONDS)
                        .addService(this)
                        .build()
                        .start();
    }

    String endpoint() {
        return "127.0.0.1:" + server.getPort();
    }

    int openCalls() {
        return openCalls.get();
    }

    /** All flood calls so far. */
    Queue<Flood> floods() {
        return floods;
    }

    @Override
    public void probe(HeadProbe probe, StreamObserver<HeadProbeAnswer> response) {
        response.onNext(HeadProbeAnswer.getDefaultInstance());
        response.onCompleted();
    }

    @Override
    public void run(RunRequest request, StreamObserver<GenerationEvent> observer) {
        var out = (ServerCallStreamObserver<GenerationEvent>) observer;
        openCalls.incrementAndGet();
        String prompt = request.getRequest().getChat().getMessages(0).getContent();
        int committed = request.getCommittedCount();
        if (prompt.equals(FLOOD)) {
            flood(out, committed);
        } else {
            new PacedStream(out, committed, request.getRequest().getMaxTokens()).begin();
        }
    }

    private void flood(ServerCallStreamObserver<GenerationEvent> out, int committed) {
        Flood flood = new Flood();
        flood.sent.set(committed);
        floods.add(flood);
        out.setOnCancelHandler(openCalls::decrementAndGet);
        out.setOnReadyHandler(() -> {
            while (out.isReady() && flood.sent.get() < MAX_FLOOD_TOKENS) {
                out.onNext(token(flood.sent.getAndIncrement(), PADDING));
            }
        });
        out.onNext(started(out));
    }

    /** One fixed-rate response. Tokens after the first are sent from a pacer thread. */
    private final class PacedStream {
        private final ServerCallStreamObserver<GenerationEvent> out;
        private final int maxTokens;
        private final Future<?> notScheduled = new FutureTask<>(() -> {}, null);
        private Future<?> pacing = notScheduled;
        private int sent;

        PacedStream(ServerCallStreamObserver<GenerationEvent> out, int committed, int maxTokens) {
            this.out = out;
            this.sent = committed;
            this.maxTokens = maxTokens;
        }

        synchronized void begin() {
            out.setOnCancelHandler(this::end);
            out.onNext(started(out));
            if (sent == 0) {
                out.onNext(token(sent++, ""));
            }
            // Many responses start at the same time; spread out their later tokens.
            long initialDelay = Math.floorMod(System.nanoTime() * 31, intervalNanos);
            pacing =
                    pacers.scheduleAtFixedRate(
                            this::sendNext, initialDelay, intervalNanos, TimeUnit.NANOSECONDS);
        }

        private synchronized void sendNext() {
            if (!out.isReady() || pacing.isCancelled()) {
                return;
            }
            if (sent < maxTokens) {
                out.onNext(token(sent++, ""));
                return;
            }
            out.onNext(finished(sent));
            out.onCompleted();
            end();
        }

        private synchronized void end() {
            if (pacing.cancel(false)) {
                openCalls.decrementAndGet();
            }
        }
    }

    private static GenerationEvent started(ServerCallStreamObserver<GenerationEvent> out) {
        out.setMessageCompression(false);
        return GenerationEvent.newBuilder()
                .setStarted(Started.newBuilder().setPromptTokens(PROMPT_TOKENS))
                .build();
    }

    private static GenerationEvent token(int index, String padding) {
        return GenerationEvent.newBuilder()
                .setDelta(
                        Delta.newBuilder()
                                .setPosition(PROMPT_TOKENS + index)
                                .addTokens(index)
                                .setText(index + ":" + System.nanoTime() + " " + padding))
                .build();
    }

    private static GenerationEvent finished(int tokens) {
        return GenerationEvent.newBuilder()
                .setFinished(
                        Finished.newBuilder()
                                .setReason(FinishReason.FINISH_REASON_LENGTH)
                                .setPromptTokens(PROMPT_TOKENS)
                                .setCompletionTokens(tokens))
                .build();
    }

    @Override
    public void close() {
        pacers.shutdownNow();
        server.shutdownNow();
    }
}
