package coop.sahkar.deploy.server.demo;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.server.judge.CompletionVerifier;
import coop.sahkar.deploy.server.judge.TokenRecorder;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.proto.RouteStage;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Sends a request to a demo pool, kills one worker of the route during generation, and reports what
 * the client observed.
 */
public final class ChaosRunner implements AutoCloseable {
    /** Shorter completions leave no room for a kill midway; longer ones test nothing more. */
    private static final int MIN_TOKENS = 48;

    private static final int MAX_TOKENS = 300;

    /** The target duration of one completion. */
    private static final int TARGET_SECONDS = 15;

    /** Enough tokens to estimate the model's speed. */
    private static final int PROBE_TOKENS = 24;

    private final DemoPool pool;
    private final TokenRecorder recorder = new TokenRecorder();
    private final InferenceClient client;
    private final ManagedChannel channel;
    private final Map<String, Trial> baselines = new HashMap<>();
    private int maxTokens;

    /** Which worker of a route is killed. */
    public enum Victim {
        /** The worker that holds the first layers and drives the generation. */
        HEAD,
        /** A worker between the head and the tail. */
        MIDDLE,
        /** The worker that holds the last layers and samples the tokens. */
        TAIL;

        private RouteStage stageIn(List<RouteStage> route) {
            return switch (this) {
                case HEAD -> route.getFirst();
                case MIDDLE -> route.get(route.size() / 2);
                case TAIL -> route.getLast();
            };
        }
    }

    /**
     * The result of one generation.
     *
     * @param completion the full completion
     * @param tokens the number of committed tokens, each reported once
     * @param killed the id of the killed worker; empty if none was killed
     * @param pauseMillis the longest gap between tokens after the kill
     */
    public record Trial(Completion completion, int tokens, String killed, long pauseMillis) {
        public boolean hasSameText(Trial other) {
            return completion.text().equals(other.completion.text());
        }
    }

    /** Observes a generation as it streams. */
    public interface Listener {
        /** Receives the next piece of text. */
        void onText(String text);

        /** Called after the worker of this stage was killed. */
        void onKilled(RouteStage stage);
    }

    /**
     * Creates the runner.
     *
     * @param maxTokens the maximum completion length; 0 for what the model generates in 15 seconds
     */
    public ChaosRunner(DemoPool pool, int maxTokens) {
        this.pool = pool;
        this.client = recorder.client(List.of(pool.address()), pool.time());
        this.maxTokens = maxTokens;
        channel = NettyChannelBuilder.forTarget(pool.address()).usePlaintext().build();
    }

    /** Returns the greedy completion without faults, cached per prompt. */
    public Trial baseline(String prompt) {
        if (maxTokens == 0) {
            double perSecond = client.complete(request(prompt, PROBE_TOKENS)).tokensPerSecond();
            maxTokens = Math.clamp((long) (perSecond * TARGET_SECONDS), MIN_TOKENS, MAX_TOKENS);
        }
        return baselines.computeIfAbsent(prompt, this::generate);
    }

    private Trial generate(String prompt) {
        try (TokenStream stream = client.stream(request(prompt, maxTokens))) {
            StreamTracker tracker = new StreamTracker();
            while (stream.hasNext()) {
                tracker.accept(stream.next());
            }
            return new Trial(stream.completion(), tracker.tokens, "", 0);
        }
    }

    /**
     * Generates greedily and kills a worker midway.
     *
     * @param victim the worker to kill
     * @param afterTokens the number of tokens after which to kill it
     * @throws DemoException if a token was duplicated or skipped
     */
    public Trial generateWithKill(
            String prompt, Victim victim, int afterTokens, Listener listener) {
        try (TokenStream stream = client.stream(request(prompt, maxTokens))) {
            StreamTracker tracker = new StreamTracker();
            String killed = "";
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                tracker.accept(piece);
                listener.onText(piece.text());
                if (killed.isEmpty() && tracker.tokens >= afterTokens) {
                    RouteStage stage = victim.stageIn(stream.answering().orElseThrow().route());
                    killed = stage.workerId();
                    pool.kill(killed);
                    listener.onKilled(stage);
                    tracker.markKilled();
                }
            }
            return new Trial(stream.completion(), tracker.tokens, killed, tracker.pauseMillis());
        }
    }

    /** Restarts a killed worker and waits until all workers serve their assigned shards. */
    public void restart(String workerId) throws InterruptedException {
        pool.restart(workerId);
    }

    /**
     * Checks whether the completion could also have been generated without a kill. If it differs
     * from the baseline, this queries the pool, which must have recovered by then.
     */
    public Verdict judge(String prompt, Trial trial) {
        return new CompletionVerifier(channel)
                .judge(
                        request(prompt, maxTokens),
                        baseline(prompt).completion().text(),
                        trial.completion().text(),
                        recorder.tokensOf(trial.completion()));
    }

    private InferenceRequest request(String prompt, int tokens) {
        GenerationOptions greedy =
                GenerationOptions.builder().temperature(0).maxTokens(tokens).build();
        return InferenceRequest.ask(pool.modelId(), prompt).with(greedy);
    }

    @Override
    public void close() {
        client.close();
        channel.shutdownNow();
    }

    /** Counts tokens, checks their order and measures the pause. */
    private static final class StreamTracker {
        private int nextPosition = -1;
        private int tokens;
        private long lastNanos;
        private long longestNanos;
        private boolean afterKill;

        void accept(TextPiece piece) {
            if (piece.tokens() == 0) {
                return;
            }
            if (nextPosition >= 0 && piece.position() != nextPosition) {
                throw new DemoException(
                        "Received position %d but expected %d."
                                .formatted(piece.position(), nextPosition));
            }
            nextPosition = piece.position() + piece.tokens();
            tokens += piece.tokens();
            long now = System.nanoTime();
            if (afterKill) {
                longestNanos = Math.max(longestNanos, now - lastNanos);
            }
            lastNanos = now;
        }

        void markKilled() {
            afterKill = true;
        }

        long pauseMillis() {
            return TimeUnit.NANOSECONDS.toMillis(longestNanos);
        }
    }
}
