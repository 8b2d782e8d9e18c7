package coop.sahkar.worker.external.api;

import java.util.List;
import java.util.Optional;

/** Completes raw prompts with one model of an engine. Thread-safe. */
public interface Completer {
    /**
     * A candidate for one position.
     *
     * @param token its id; -1 if the engine returns none
     * @param bytes its text, including that of a special token; may be empty if it has an id
     */
    @SuppressWarnings("ArrayRecordComponent")
    record Logprob(int token, byte[] bytes, float logprob) {}

    /**
     * Generated output.
     *
     * @param tokens the ids; empty if the engine returns none
     * @param bytes the text; where there are ids, it may lag them and lack special tokens
     * @param logprobs if requested, the sampled token and then the top ones; the chunk is then one
     *     token, or one character whose tokens the engine does not report separately
     */
    @SuppressWarnings("ArrayRecordComponent")
    record Chunk(int[] tokens, byte[] bytes, List<Logprob> logprobs) {}

    /**
     * How a completion has ended. The counts are the engine's; -1 if it reports none.
     *
     * @param lengthLimited whether a limit has ended it, rather than the model
     * @param cachedTokens the prompt tokens that the engine has not computed again
     */
    record End(boolean lengthLimited, int promptTokens, int cachedTokens, int completionTokens) {}

    /** A running completion, read by one thread. */
    interface Stream extends AutoCloseable {
        /** Waits for the next chunk without a timeout; empty at the end. */
        Optional<Chunk> next() throws EngineException, InterruptedException;

        /** Valid once {@link #next} was empty. */
        End end();

        /** Closes the connection, which stops the engine's work. */
        @Override
        void close();
    }

    /** The tokens that one request may have, prompt included. */
    int contextLength();

    /** How many requests the engine computes at once. */
    int slots();

    /** Whether the engine reads {@link CompletionRequest#tokens} rather than its text. */
    boolean takesTokens();

    /** Whether the output is known to include control tokens. */
    boolean returnsControlTokens();

    /** Returns the name, as callers write it, of a parameter that the engine cannot apply. */
    Optional<String> unsupported(CompletionRequest request);

    /** Starts a completion. An interrupt, here or in {@link Stream#next}, closes the connection. */
    Stream complete(CompletionRequest request) throws EngineException, InterruptedException;
}
