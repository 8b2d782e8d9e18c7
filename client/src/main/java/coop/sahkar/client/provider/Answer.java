package coop.sahkar.client.provider;

import coop.sahkar.client.Progress;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * The event stream of one response from one provider. One thread consumes it; any thread may cancel
 * it.
 */
public interface Answer {
    /**
     * Waits for the next event. {@link AnswerEvent.Finished} and {@link AnswerEvent.Failed} are
     * terminal.
     *
     * @param timeout how long to wait
     * @return the event, or {@link AnswerEvent.Silence} on timeout
     */
    AnswerEvent take(Duration timeout) throws InterruptedException;

    /** Cancels the generation at the provider; a blocked consumer soon receives a failure. */
    void cancel();

    /** Returns the reasoning that has arrived since the last call. Called after each event. */
    default String takeReasoning() {
        return "";
    }

    /**
     * Returns the text, without reasoning, that has arrived since the last call. Called after each
     * event.
     *
     * @param text the text of that event; empty if it has none
     */
    default String takeAnswer(String text) {
        return text;
    }

    /**
     * Returns whether the model has begun to generate, even if only reasoning or a tool call. The
     * idle timeout then applies.
     */
    default boolean isGenerating() {
        return false;
    }

    /**
     * Returns whether the model may reason for minutes before the provider sends anything. This
     * extends the first-text timeout of {@link Patience#DEFAULT}.
     */
    default boolean mayReasonSilently() {
        return false;
    }

    /**
     * Returns how often the request was resent since the last call; each resend counts against the
     * {@link Allowance}. Called after each event, and by any thread when the attempt ends.
     */
    default int takeResends() {
        return 0;
    }

    /** Returns the finished response's reasoning tokens; empty if the provider reports none. */
    default OptionalInt reasoningTokens() {
        return OptionalInt.empty();
    }

    /** Returns the product of a pool's external engine that took part, such as "Ollama". */
    default Optional<String> engine() {
        return Optional.empty();
    }

    /** Returns the latest progress that the provider has reported. */
    default Optional<Progress> progress() {
        return Optional.empty();
    }

    /**
     * Returns the time until the response has made no progress for {@code limit}; zero or negative
     * once it has. It then goes to another provider, if one is ready. By default, only the
     * provider's {@link Patience} applies.
     */
    default Duration timeUntilStalled(Duration limit) {
        return Patience.FOREVER;
    }
}
