package coop.sahkar.client.provider;

import java.time.Duration;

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
}
