package coop.sahkar.deploy.demo;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.judge.CompletionVerifier;
import coop.sahkar.deploy.judge.Verdict;
import coop.sahkar.proto.RouteStage;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Asks a demo's pool and kills one worker of the route in the middle of the answer, without
 * warning; then says what the reader noticed.
 */
public final class ChaosRunner implements AutoCloseable {
    /** Answers shorter than this have no middle; longer ones are no more of a trial. */
    private static final int FEWEST_TOKENS = 48;

    private static final int MOST_TOKENS = 300;

    /** What a reader likes to wait for an answer. */
    private static final int ANSWER_SECONDS = 15;

    /** Enough to see how fast a model is. */
    private static final int PROBE_TOKENS = 24;

    private final DemoPool pool;
    private final InferenceClient client;
    private final ManagedChannel channel;
    private final Map<String, Trial> calm = new HashMap<>();
    private int mostTokens;

    /** Which worker of a route is killed. */
    public enum Victim {
        /** The one that holds the first blocks and drives the generation. */
        HEAD,
        /** One between. */
        MIDDLE,
        /** The one that holds the last blocks and chooses the tokens. */
        TAIL;

        private RouteStage of(List<RouteStage> route) {
            return switch (this) {
                case HEAD -> route.getFirst();
                case MIDDLE -> route.get(route.size() / 2);
                case TAIL -> route.getLast();
            };
        }
    }

    /**
     * An answer and what it went through.
     *
     * @param answer all of it
     * @param tokens committed, each reported once
     * @param killed id of the worker that was killed; empty if the answer was too short for that
     * @param pauseMillis from the last token before the kill to the first after it
     */
    public record Trial(Completion answer, int tokens, String killed, long pauseMillis) {
        /** Whether both have the same text. */
        public boolean saysWhat(Trial other) {
            return answer.text().equals(other.answer.text());
        }
    }

    /** Watches an answer come. */
    public interface Listener {
        /** More text. */
        void text(String text);

        /** A worker was killed. */
        void killed(RouteStage stage);
    }

    /**
     * @param mostTokens of an answer; 0: as many as the model says in a quarter of a minute
     */
    public ChaosRunner(DemoPool pool, InferenceClient client, int mostTokens) {
        this.pool = pool;
        this.client = client;
        this.mostTokens = mostTokens;
        channel = NettyChannelBuilder.forTarget(pool.address()).usePlaintext().build();
    }

    /** The greedy answer when nothing happens. The same question is put only once. */
    public Trial undisturbed(String question) {
        if (mostTokens == 0) {
            double perSecond = client.complete(request(question, PROBE_TOKENS)).tokensPerSecond();
            mostTokens =
                    Math.clamp((long) (perSecond * ANSWER_SECONDS), FEWEST_TOKENS, MOST_TOKENS);
        }
        return calm.computeIfAbsent(question, this::ask);
    }

    private Trial ask(String question) {
        try (TokenStream stream = client.stream(request(question, mostTokens))) {
            StreamTracker reading = new StreamTracker();
            while (stream.hasNext()) {
                reading.take(stream.next());
            }
            return new Trial(stream.completion(), reading.tokens, "", 0);
        }
    }

    /**
     * The greedy answer while a worker dies.
     *
     * @param victim who
     * @param afterTokens when: so many tokens of the answer have come
     * @throws DemoException if a token came twice or was left out
     */
    public Trial disturbed(String question, Victim victim, int afterTokens, Listener watcher) {
        try (TokenStream stream = client.stream(request(question, mostTokens))) {
            StreamTracker reading = new StreamTracker();
            String killed = "";
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                reading.take(piece);
                watcher.text(piece.text());
                if (killed.isEmpty() && reading.tokens >= afterTokens) {
                    RouteStage stage = victim.of(stream.answering().orElseThrow().route());
                    killed = stage.workerId();
                    pool.kill(killed);
                    watcher.killed(stage);
                    reading.killed();
                }
            }
            return new Trial(stream.completion(), reading.tokens, killed, reading.pauseMillis());
        }
    }

    /** Starts a killed worker again, and waits until everyone serves what they should. */
    public void revive(String workerId) throws InterruptedException {
        pool.revive(workerId);
    }

    /**
     * Whether an answer might have been given without a kill, too. Where it says something else,
     * the pool is asked, which should be whole again by then.
     */
    public Verdict judge(String question, Trial ordeal) {
        return new CompletionVerifier(channel)
                .judge(
                        request(question, mostTokens),
                        undisturbed(question).answer().text(),
                        ordeal.answer());
    }

    private InferenceRequest request(String question, int tokens) {
        GenerationOptions greedy =
                GenerationOptions.builder().temperature(0).maxTokens(tokens).build();
        return InferenceRequest.ask(pool.modelId(), question).with(greedy);
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }

    /** Counts tokens and looks at the clock. */
    private static final class StreamTracker {
        private int due = -1;
        private int tokens;
        private long lastNanos;
        private long longestNanos;
        private boolean disturbed;

        void take(TextPiece piece) {
            if (piece.tokens() == 0) {
                return;
            }
            if (due >= 0 && piece.position() != due) {
                throw new DemoException(
                        "Position %d came where %d was due.".formatted(piece.position(), due));
            }
            due = piece.position() + piece.tokens();
            tokens += piece.tokens();
            long now = System.nanoTime();
            if (disturbed) {
                longestNanos = Math.max(longestNanos, now - lastNanos);
            }
            lastNanos = now;
        }

        void killed() {
            disturbed = true;
        }

        long pauseMillis() {
            return TimeUnit.NANOSECONDS.toMillis(longestNanos);
        }
    }
}
