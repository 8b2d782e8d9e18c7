package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/** Streams the same completion in a loop, checks its text, and records the longest pause. */
final class StreamingClientLoop implements AutoCloseable {
    private final Pool pool;
    private final String expected;
    private final AtomicInteger completions = new AtomicInteger();
    private final Thread thread;
    private volatile boolean stopped;
    private final AtomicLong longestPauseNanos = new AtomicLong();
    private volatile @Nullable Throwable failure;

    private StreamingClientLoop(Pool pool, String expected) {
        this.pool = pool;
        this.expected = expected;
        this.thread = Thread.ofVirtual().unstarted(this::read);
    }

    /** Starts the loop. */
    static StreamingClientLoop start(Pool pool, String expected) {
        StreamingClientLoop loop = new StreamingClientLoop(pool, expected);
        loop.thread.start();
        return loop;
    }

    /** Returns the number of finished completions; throws if one failed or had the wrong text. */
    int completions() {
        Throwable cause = failure;
        if (cause != null) {
            throw new AssertionError("a streaming client failed: " + cause, cause);
        }
        return completions.get();
    }

    /** Returns the longest wait for a chunk since the previous call. */
    double pauseMillis() {
        return longestPauseNanos.getAndSet(0) / 1e6;
    }

    private void read() {
        try {
            while (!stopped) {
                StringBuilder text = new StringBuilder();
                try (TokenStream stream = pool.client().stream(Questions.steady(pool.model()))) {
                    long last = 0;
                    while (stream.hasNext()) {
                        TextPiece piece = stream.next();
                        long now = System.nanoTime();
                        if (last != 0) {
                            longestPauseNanos.accumulateAndGet(now - last, Math::max);
                        }
                        last = now;
                        text.append(piece.text());
                    }
                }
                assertThat(text.toString()).isEqualTo(expected);
                completions.incrementAndGet();
            }
        } catch (Exception | AssertionError e) {
            failure = e;
        }
    }

    /** Stops after the current completion. */
    @Override
    public void close() {
        stopped = true;
        await().until(() -> !thread.isAlive());
        int _ = completions();
    }
}
