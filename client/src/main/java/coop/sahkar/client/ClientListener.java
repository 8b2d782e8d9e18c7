package coop.sahkar.client;

import coop.sahkar.client.provider.FailureKind;
import java.time.Duration;
import java.util.Optional;

/**
 * Receives client events for metrics: which provider is tried, how each attempt ends, and how long
 * requests wait. Callbacks run concurrently on the threads that read or cancel responses, so they
 * must be fast and thread-safe. An exception from one is logged and does not affect the request.
 * Each batch of an embedding or rerank call counts as a request. They never see prompts or
 * completions.
 */
public interface ClientListener {
    /** A listener that ignores all events. */
    ClientListener NONE = new ClientListener() {};

    /**
     * The outcome of one attempt with one provider.
     *
     * @param provider the provider's name
     * @param model the model's name at that provider
     * @param failure the kind of failure; empty if the response completed
     * @param firstText the time from the request to the first text; empty if no text arrived
     * @param total the time from the request to the end of the attempt
     * @param usage the token usage, reported or estimated
     */
    record Attempt(
            String provider,
            String model,
            Optional<FailureKind> failure,
            Optional<Duration> firstText,
            Duration total,
            Completion.Usage usage) {}

    /** Called when a request is sent to a provider. */
    default void asked(String provider, String model) {}

    /** Called when an attempt completes, fails or is cancelled. */
    default void ended(Attempt attempt) {}

    /**
     * Called when a request has to wait because every eligible provider is in cooldown or at a
     * limit.
     */
    default void waiting(Duration time) {}
}
