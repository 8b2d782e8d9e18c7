package coop.sahkar.client;

/**
 * Receives a streamed completion on a dedicated thread: the pieces in order, then exactly one of
 * {@link #completed} and {@link #failed}.
 */
public interface GenerationListener {
    /** Called with the next piece of text. */
    void piece(TextPiece piece);

    /** Called when the completion has finished. */
    void completed(Completion completion);

    /** Called when the generation has failed. */
    void failed(InferenceException failure);
}
