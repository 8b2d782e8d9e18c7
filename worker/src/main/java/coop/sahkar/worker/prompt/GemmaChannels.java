package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.stage.Markers;

/**
 * Passes on Gemma 4's leading reasoning channel. Drops any later one, and unmatched closing
 * markers: the model sometimes writes both after its content, where they would reach the client as
 * text.
 */
final class GemmaChannels implements Detokenizer {
    private static final byte[] EMPTY = {};

    private enum State {
        /** Before any text other than whitespace. */
        START,
        REASONING,
        CONTENT,
        /** In a channel after the start of the content. */
        DROPPED
    }

    private final Detokenizer delegate;
    private final int openToken;
    private final int closeToken;
    private State state;

    /**
     * Wraps a detokenizer.
     *
     * @param inReasoning whether the prompt has opened the reasoning channel
     */
    GemmaChannels(Detokenizer delegate, Markers markers, boolean inReasoning) {
        this.delegate = delegate;
        this.openToken = markers.id("<|channel>");
        this.closeToken = markers.id(ReasoningTags.GEMMA.end());
        this.state = inReasoning ? State.REASONING : State.START;
    }

    @Override
    public byte[] next(int token) {
        byte[] piece = delegate.next(token);
        State previous = state;
        if (token == closeToken) {
            state = previous == State.START ? State.START : State.CONTENT;
            return previous == State.REASONING ? piece : EMPTY;
        }
        if (token == openToken) {
            state =
                    switch (previous) {
                        case START, REASONING -> State.REASONING;
                        case CONTENT, DROPPED -> State.DROPPED;
                    };
        } else if (previous == State.START && !new String(piece, UTF_8).isBlank()) {
            state = State.CONTENT;
        }
        return state == State.DROPPED ? EMPTY : piece;
    }
}
