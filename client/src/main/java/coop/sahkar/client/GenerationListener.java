package coop.sahkar.client;

/**
 * Receives a streamed completion on a dedicated thread: the pieces in order, then exactly one of
 * {@link #completed} and {@link #failed}. An exception from any other method cancels the
 * generation, and is the cause of the {@link InferenceException.Cancelled} that {@code failed}
 * receives. An exception from those two is logged.
 */
public interface GenerationListener {
    /** Called with the next piece of text. */
    void piece(TextPiece piece);

    /** Called with the next part of the model's reasoning. */
    default void reasoning(String text) {}

    /** Called with the next part of the answer, which is the text without the reasoning. */
    default void answer(String text) {}

    /** Called while a pool queues the request, loads its model or computes its prompt. */
    default void progress(Progress progress) {}

    /** Called when the completion has finished. */
    void completed(Completion completion);

    /** Called when the generation has failed. */
    void failed(InferenceException failure);
}
