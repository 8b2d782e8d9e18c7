package coop.sahkar.worker.external;

import coop.sahkar.proto.time.Time;

/**
 * Tells an engine that hangs from one that is busy. No engine reports its prefill or its queue, so
 * a token for any request counts as progress, and each waiting prompt adds time. Thread-safe.
 */
final class EngineActivity {
    /** How long an engine that has begun all its responses may send nothing. */
    static final long MAX_SILENCE_MILLIS = 20_000;

    /** Added while a first token is due, since the engine may have to load the model. */
    static final long MAX_LOAD_MILLIS = 100_000;

    /** Added for each token of a prompt that is being computed; a slow CPU's time. */
    static final long MAX_PROMPT_TOKEN_MILLIS = 50;

    private static final long WAIT_MILLIS = 20;

    private final Time time;

    // All fields below are guarded by this.
    private int requests;
    private long waitingTokens;
    private long lastProgressMillis;
    private long tokens;

    EngineActivity(Time time) {
        this.time = time;
    }

    /** A request that the engine has been sent. Owned by one thread. */
    final class Request implements AutoCloseable {
        private int promptTokens;

        private Request(int promptTokens) {
            this.promptTokens = promptTokens;
        }

        void onToken() {
            synchronized (EngineActivity.this) {
                tokens += promptTokens + 1;
                waitingTokens -= promptTokens;
                lastProgressMillis = time.monotonicMillis();
            }
            promptTokens = 0;
        }

        @Override
        public void close() {
            synchronized (EngineActivity.this) {
                requests--;
                waitingTokens -= promptTokens;
            }
        }
    }

    synchronized Request begin(int promptTokens) {
        if (requests++ == 0) {
            lastProgressMillis = time.monotonicMillis();
        }
        waitingTokens += promptTokens;
        return new Request(promptTokens);
    }

    /** Waits in real time until no request runs; false on timeout. */
    synchronized boolean awaitIdle(long millis) throws InterruptedException {
        for (long left = millis; requests > 0 && left > 0; left -= WAIT_MILLIS) {
            wait(Math.min(left, WAIT_MILLIS));
        }
        return isIdle();
    }

    synchronized boolean isIdle() {
        return requests == 0;
    }

    /** The prompt and response tokens so far. */
    synchronized long tokens() {
        return tokens;
    }

    /** For how many seconds the engine has been silent, if that is too long; otherwise 0. */
    synchronized long hangSeconds() {
        long prefill =
                waitingTokens == 0 ? 0 : MAX_LOAD_MILLIS + waitingTokens * MAX_PROMPT_TOKEN_MILLIS;
        long silence = time.monotonicMillis() - lastProgressMillis;
        return requests > 0 && silence > time.stretch(MAX_SILENCE_MILLIS + prefill)
                ? silence / 1000
                : 0;
    }
}
