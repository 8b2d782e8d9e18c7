package coop.sahkar.worker.head;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.worker.stage.TokenLogprob;
import java.util.List;

/**
 * Receives a generation's events from the head's engine. Called on the engine thread and must not
 * block. The last call is exactly one of {@link #onFinished} and {@link #onFailed}; neither follows
 * a cancellation.
 */
public interface GenerationSink {
    /**
     * All stages have computed part of the prompt.
     *
     * @param positions prompt positions computed so far; increases with each call
     */
    void onPrefill(int positions);

    /**
     * A heartbeat: the generation is alive, but there was nothing else to report for a second.
     *
     * @param position the positions that the stage furthest behind holds; 0 if unknown
     * @param target the positions that it must reach; 0 if unknown
     */
    default void onAlive(int position, int target) {}

    /**
     * Tokens were committed.
     *
     * @param position position of the first token
     * @param tokens in order; empty if only held-back text is being flushed
     * @param text the text that can be shown; may be empty
     */
    void onDelta(int position, int[] tokens, String text);

    /**
     * Reports logprobs for the token of the next {@link #onDelta} call.
     *
     * @param logprobs the sampled token's logprob, then the top logprobs; empty if none were
     *     requested
     */
    default void onLogprobs(List<TokenLogprob> logprobs) {}

    /**
     * Reports the hidden state from which the token of the next {@link #onDelta} call was sampled;
     * called only if it was requested.
     */
    default void onEmbedding(List<Float> hiddenState) {}

    /** The generation is complete. */
    void onFinished(GenerationEnd end);

    /**
     * The route was repaired and the generation continues on the new one.
     *
     * @param route the new route's ticket: the same session with a later epoch
     * @param repairMicros time from the loss to the new route
     */
    void onRerouted(SealedTicket route, long repairMicros);

    /**
     * The head is about to leave, so another head should take over. Generation continues until
     * then.
     */
    void onHeadLeaving();

    /**
     * The generation failed because the search for another route timed out. Replaces the call to
     * {@link #onFailed}.
     */
    default void onNoSpareRoute(Problem problem, String workerId) {
        onFailed(problem, workerId);
    }

    /**
     * The generation failed.
     *
     * @param workerId the worker at fault; empty if there is none
     */
    void onFailed(Problem problem, String workerId);
}
